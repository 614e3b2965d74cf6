/* A Redis module with commands that the proxy's command table does not have. It declares the functions
 * of the module API itself, so that it can be compiled without redismodule.h. */
typedef struct Context Context;
typedef struct String String;
typedef struct Reply Reply;
typedef int (*Command)(Context *, String **argv, int argc);

static void (*set_attributes)(Context *, const char *name, int version, int api);
static int (*create_command)(Context *, const char *name, Command, const char *flags, int first, int last, int step);
static Reply *(*call)(Context *, const char *command, const char *format, ...);
static int (*reply_with)(Context *, Reply *);
static int (*reply_with_text)(Context *, const char *);
static int (*wrong_arity)(Context *);
static int (*replicate_verbatim)(Context *);
static void *(*create_type)(Context *, const char *name, int version, void *methods);
static void *(*open_key)(Context *, String *name, int mode);
static int (*set_value)(void *key, void *type, void *value);
static void (*close_key)(void *key);

static int put(Context *c, String **argv, int argc) {
  return argc == 3 ? reply_with(c, call(c, "SET", "ss", argv[1], argv[2])) : wrong_arity(c);
}

/* As some modules do, it replicates itself before it knows whether it fails. */
static int count(Context *c, String **argv, int argc) {
  replicate_verbatim(c);
  return argc == 2 ? reply_with(c, call(c, "INCR", "s", argv[1])) : wrong_arity(c);
}

/* A crate is a key with a type of the module's own, and without a value. */
static void *crate_type;
static char crate;
static void *load_crate(void *file, int version) { return (void)file, (void)version, &crate; }
static void save_crate(void *file, void *value) { (void)file, (void)value; }
static void free_crate(void *value) { (void)value; }
static struct {
  unsigned long long version;
  void *(*load)(void *, int);
  void (*save)(void *, void *);
  void *rewrite, *memory, *digest;
  void (*free)(void *);
} crate_methods = {1, load_crate, save_crate, 0, 0, 0, free_crate};

static int stack(Context *c, String **argv, int argc) {
  const int for_writing = 2;
  if (argc != 2) return wrong_arity(c);
  void *key = open_key(c, argv[1], for_writing);
  set_value(key, crate_type, &crate);
  close_key(key);
  replicate_verbatim(c);
  return reply_with_text(c, "OK");
}

static int take(Context *c, String **argv, int argc) {
  return argc == 2 ? reply_with(c, call(c, "GET", "s", argv[1])) : wrong_arity(c);
}

static int both(Context *c, String **argv, int argc) {
  return argc == 3 ? reply_with(c, call(c, "MGET", "ss", argv[1], argv[2])) : wrong_arity(c);
}

static int hail(Context *c, String **argv, int argc) {
  (void)argv, (void)argc;
  return reply_with_text(c, "hello");
}

int RedisModule_OnLoad(Context *c, String **argv, int argc) {
  (void)argv, (void)argc;
  int (*get)(const char *name, void *function) = *(int (**)(const char *, void *))c;
  get("RedisModule_SetModuleAttribs", &set_attributes);
  get("RedisModule_CreateCommand", &create_command);
  get("RedisModule_Call", &call);
  get("RedisModule_ReplyWithCallReply", &reply_with);
  get("RedisModule_ReplyWithSimpleString", &reply_with_text);
  get("RedisModule_WrongArity", &wrong_arity);
  get("RedisModule_ReplicateVerbatim", &replicate_verbatim);
  get("RedisModule_CreateDataType", &create_type);
  get("RedisModule_OpenKey", &open_key);
  get("RedisModule_ModuleTypeSetValue", &set_value);
  get("RedisModule_CloseKey", &close_key);
  set_attributes(c, "shelf", 1, 1);
  crate_type = create_type(c, "shelfcrat", 0, &crate_methods);
  return create_command(c, "shelf.put", put, "write deny-oom", 1, 1, 1) | create_command(c, "shelf.take", take, "readonly", 1, 1, 1) |
         create_command(c, "shelf.both", both, "readonly", 1, 2, 1) | create_command(c, "shelf.hail", hail, "readonly", 0, 0, 0) |
         create_command(c, "shelf.count", count, "write", 1, 1, 1) | create_command(c, "shelf.stack", stack, "write", 1, 1, 1);
}
