# kubectl create secret generic ringmain-redis --from-file=redis-password=FILE
# kubectl apply -k deploy/kubernetes
#
# Write an overlay with the image in your registry, the addresses of your servers and
# your application: see docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - deployment.yaml
# If you change the configuration, the ConfigMap gets a new name. So Kubernetes replaces the Pods one by one.
configMapGenerator:
  - name: ringmain
    files:
      - config.yaml=ringmain.yaml
images:
  - name: localhost/ringmain
    newTag: latest
