/* A Redis module whose commands wait until their key exists, and lack the flag "blocking", like TS.READ of Redis 8.10.
 * They ignore their other arguments. */
typedef struct Context Context;
typedef struct String String;
typedef int (*Command)(Context *, String **argv, int argc);

static void (*set_attributes)(Context *, const char *name, int version, int api);
static int (*create_command)(Context *, const char *name, Command, const char *flags, int first, int last, int step);
static int (*reply_with_text)(Context *, const char *);
static void *(*block_on_keys)(Context *, Command ready, Command timeout, void *release, long long ms, String **keys, int n, void *data);

static int ready(Context *c, String **argv, int argc) {
  (void)argv, (void)argc;
  return reply_with_text(c, "ready");
}

static int timeout(Context *c, String **argv, int argc) {
  (void)argv, (void)argc;
  return reply_with_text(c, "timeout");
}

static int await(Context *c, String **argv, int argc) {
  if (argc < 2) return reply_with_text(c, "no key");
  block_on_keys(c, ready, timeout, 0, 0, argv + 1, 1, 0);
  return 0;
}

int RedisModule_OnLoad(Context *c, String **argv, int argc) {
  (void)argv, (void)argc;
  int (*get)(const char *name, void *function) = *(int (**)(const char *, void *))c;
  get("RedisModule_SetModuleAttribs", &set_attributes);
  get("RedisModule_CreateCommand", &create_command);
  get("RedisModule_ReplyWithSimpleString", &reply_with_text);
  get("RedisModule_BlockClientOnKeys", &block_on_keys);
  set_attributes(c, "waiting", 1, 1);
  return create_command(c, "ts.read", await, "readonly", 1, 1, 1) | create_command(c, "shelf.await", await, "readonly", 1, 1, 1);
}
