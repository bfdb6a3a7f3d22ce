/* The configuration map through libcmap. */
#include <corosync/cmap.h>

#include "calls.h"

static void changed(cmap_handle_t h, cmap_track_handle_t t, int32_t event, const char *key, struct cmap_notify_value new,
		    struct cmap_notify_value old, void *data) {
	printf("event %d for %s: type %d length %zu, was type %d length %zu, %s\n", event, key, new.type, new.len, old.type,
	       old.len, (char *)data);
}

int main(void) {
	cmap_handle_t h, other, stats;
	cmap_track_handle_t one, all;
	cmap_iter_handle_t iter;
	cmap_value_types_t type;
	char key[256], *text, room[64];
	size_t len;
	int fd;
	uint8_t u8 = 0;
	uint32_t u32 = 0;

	CALL(cmap_initialize(&h));
	CALL(cmap_initialize(&other));
	CALL(cmap_fd_get(h, &fd));
	CALL(cmap_track_add(h, "test.", CMAP_TRACK_ADD | CMAP_TRACK_MODIFY | CMAP_TRACK_DELETE | CMAP_TRACK_PREFIX, changed, "all", &all));
	CALL(cmap_track_add(h, "test.b", CMAP_TRACK_MODIFY, changed, "one", &one));
	CALL(cmap_track_add(h, "test.b", 64, changed, "none", &one));

	CALL(cmap_set_uint8(other, "test.a", 255));
	CALL(cmap_set_uint8(other, "test.a", 255));
	CALL(cmap_inc(other, "test.a"));
	CALL(cmap_get_uint8(h, "test.a", &u8));
	printf("wrapped to %u\n", u8);
	CALL(cmap_get_uint32(h, "test.a", &u32));
	CALL(cmap_set_string(other, "test.b", "one"));
	CALL(cmap_set_string(other, "test.b", "three"));
	CALL(cmap_get_string(h, "test.b", &text));
	printf("text %s\n", text);
	CALL(cmap_inc(other, "test.b"));
	CALL(cmap_inc(other, "test.none"));
	CALL(cmap_set_double(other, "test.c", 1.5));
	CALL(cmap_set_float(other, "test.d", 1.5f));
	CALL(cmap_set_int64(other, "test.e", -1));
	CALL(cmap_set(other, "test.f", "\1\0\2", 3, CMAP_VALUETYPE_BINARY));
	CALL(cmap_set(other, "test.g", "\1\0\2", 3, CMAP_VALUETYPE_UINT32));
	CALL(cmap_set(other, "test.h", "abc", 0, CMAP_VALUETYPE_STRING));
	wait_for(fd);
	CALL(cmap_dispatch(h, CS_DISPATCH_ALL));

	len = 0;
	CALL(cmap_get(h, "test.b", NULL, &len, &type));
	printf("length %zu type %d\n", len, type);
	len = 2;
	CALL(cmap_get(h, "test.b", room, &len, &type));
	len = sizeof room;
	CALL(cmap_get(h, "test.f", room, &len, &type));
	printf("length %zu type %d: %d %d %d\n", len, type, room[0], room[1], room[2]);

	CALL(cmap_set_uint8(h, "ab", 1));
	CALL(cmap_set_uint8(h, "test.with a blank", 1));
	CALL(cmap_set_uint8(h, "nodelist.node.0.nodeid", 1));
	CALL(cmap_set_uint8(h, "uidgid.config.uid.5", 1));
	CALL(cmap_delete(h, "runtime.config.totem.token"));
	CALL(cmap_delete(h, "test.none"));
	CALL(cmap_delete(h, "totem.none"));
	CALL(cmap_get_uint8(h, "test.none", &u8));

	CALL(cmap_iter_init(h, "test.", &iter));
	while (cmap_iter_next(h, iter, key, &len, &type) == CS_OK) {
		printf("%s: length %zu type %d\n", key, len, type);
		if (!strcmp(key, "test.c"))
			CALL(cmap_delete(other, "test.d"));
	}
	CALL(cmap_iter_next(h, iter, key, &len, &type));
	CALL(cmap_iter_finalize(h, iter));
	CALL(cmap_iter_next(h, iter, key, &len, &type));
	CALL(cmap_iter_init(h, "nothing", &iter));
	CALL(cmap_iter_next(h, iter, key, &len, &type));

	CALL(cmap_track_delete(h, all));
	CALL(cmap_track_delete(h, all));
	for (const char *name = "abcefh"; *name; name++) {
		snprintf(key, sizeof key, "test.%c", *name);
		CALL(cmap_delete(other, key));
	}
	CALL(cmap_dispatch(h, CS_DISPATCH_ALL));

	CALL(cmap_initialize_map(&stats, CMAP_MAP_STATS));
	CALL(cmap_get(stats, "stats.srp.mcast_tx", NULL, &len, &type));
	printf("length %zu type %d\n", len, type);
	CALL(cmap_set_uint8(stats, "stats.srp.mcast_tx", 1));
	CALL(cmap_initialize_map(&stats, 7));
	CALL(cmap_finalize(other));
	CALL(cmap_finalize(h));
	return 0;
}
