# kubectl create secret generic ringmain-redis --from-file=redis-password=FILE
# kubectl create secret generic ringmain-members --from-literal=client-password=$(openssl rand -hex 32) --from-literal=admin-token=$(openssl rand -hex 32)
# kubectl apply -k deploy/fleet/kubernetes
#
# The application with a sidecar, from deploy/kubernetes, and three more proxies, the members.
# They decide which Redis servers are in use, and the sidecars follow them. See docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../kubernetes
  - members.yaml
  - services.yaml
configMapGenerator:
  # Replaces the configuration of the sidecar.
  - name: ringmain
    behavior: merge
    files:
      - config.yaml=ringmain-sidecar.yaml
  - name: ringmain-members
    files:
      - config.yaml=ringmain-member.yaml
# The image of the sidecars and the members.
images:
  - name: localhost/ringmain
    newTag: latest
