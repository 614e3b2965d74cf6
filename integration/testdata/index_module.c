/* A Redis module that lists one index, and saves a record outside of keys, as search modules do. See module.c for the declarations. */
typedef struct Context Context;
typedef int (*Command)(Context *, void **argv, int argc);

static void (*set_attributes)(Context *, const char *name, int version, int api);
static int (*create_command)(Context *, const char *name, Command, const char *flags, int first, int last, int step);
static void *(*create_type)(Context *, const char *name, int version, void *methods);
static int (*reply_with_array)(Context *, long length);
static int (*reply_with_text)(Context *, const char *);

static int load_record(void *file, int version, int when) { return (void)file, (void)version, (void)when, 0; }
static void save_record(void *file, int when) { (void)file, (void)when; }
enum { after_keys = 2 };
static struct {
  unsigned long long version;
  void *for_keys[6];
  int (*load)(void *, int, int);
  void (*save)(void *, int);
  int when;
} methods = {2, {0}, load_record, save_record, after_keys};

static int list(Context *c, void **argv, int argc) {
  (void)argv, (void)argc;
  reply_with_array(c, 1);
  return reply_with_text(c, "products");
}

int RedisModule_OnLoad(Context *c, void **argv, int argc) {
  (void)argv, (void)argc;
  int (*get)(const char *name, void *function) = *(int (**)(const char *, void *))c;
  get("RedisModule_SetModuleAttribs", &set_attributes);
  get("RedisModule_CreateCommand", &create_command);
  get("RedisModule_CreateDataType", &create_type);
  get("RedisModule_ReplyWithArray", &reply_with_array);
  get("RedisModule_ReplyWithSimpleString", &reply_with_text);
  set_attributes(c, "catalog", 1, 1);
  create_type(c, "catalog-0", 0, &methods);
  return create_command(c, "ft._list", list, "admin", 0, 0, 0);
}
