/* Programs on corosync's libraries for `measure scale`, `distance` and `sick`. All hosts share one monotonic clock.
 *
 *   probe watch NODE                            prints "NODE TIME RING MEMBERS" after each synchronised ring
 *   probe exchange NODE                         joins two groups, and sends its state at each change of one; once it has the states of
 *                                               all members of both, it prints "NODE TIME 0 MEMBERS"
 *   probe listen FILE                           notes in FILE when a message arrives
 *   probe talk FILE LISTENERS SECONDS PAUSE_MS  sends 64 bytes at a time; prints their number, and the median time in seconds until all
 *                                               listeners have one
 *   probe delay MICROS PORTS                    a switch between the taps t1, t2 ... that delays each frame; after a line with a
 *                                               number on its input, only the frames from and to the tap with that number
 */
#define _GNU_SOURCE
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define SAMPLES_MAX 200000
#define PORTS_MAX 16
#define FRAMES_MAX 32768

static const char *node;

static double now(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec + t.tv_nsec / 1e9;
}

static void report(unsigned long ring, size_t members) {
	printf("%s %f %lu %zu\n", node, now(), ring, members);
	fflush(stdout);
}

static void on_ring(quorum_handle_t h, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes) { report(ring, count); }

static void watch(void) {
	quorum_callbacks_t callbacks = {on_ring};
	quorum_handle_t h;
	uint32_t type;
	while (quorum_initialize(&h, &callbacks, &type) != CS_OK) usleep(200000);
	while (quorum_trackstart(h, CS_TRACK_CHANGES) != CS_OK) usleep(200000);
	quorum_dispatch(h, CS_DISPATCH_BLOCKING);
}

static cpg_handle_t join(const char *name, cpg_deliver_fn_t on_message, cpg_confchg_fn_t on_change) {
	cpg_callbacks_t callbacks = {on_message, on_change};
	struct cpg_name group = {strlen(name)};
	cpg_handle_t h;
	strcpy(group.value, name);
	while (cpg_initialize(&h, &callbacks) != CS_OK) usleep(50000);
	while (cpg_join(h, &group) != CS_OK) usleep(50000);
	return h;
}

static void multicast(cpg_handle_t h, void *bytes, size_t len) {
	struct iovec v = {bytes, len};
	cs_error_t result;
	while ((result = cpg_mcast_joined(h, CPG_TYPE_AGREED, &v, 1)) == CS_ERR_TRY_AGAIN) usleep(10000);
	if (result != CS_OK) exit(1);
}

/* A state names the processes for which it is meant. Each process has a pid of its own, so these never repeat. */
static struct group { uint64_t name; size_t members, states; } groups[2];
struct state { uint64_t name; char rest[2000]; };

static void on_state(cpg_handle_t h, const struct cpg_name *name, uint32_t from, uint32_t pid, void *bytes, size_t len) {
	struct group *group = &groups[name->value[0] - '0'];
	if (len != sizeof(struct state) || memcmp(bytes, &group->name, sizeof group->name)) return;
	group->states++;
	if (groups[0].states >= groups[0].members && groups[1].states >= groups[1].members && groups[0].members == groups[1].members)
		report(0, group->members);
}

static void on_exchange(cpg_handle_t h, const struct cpg_name *name, const struct cpg_address *all, size_t count,
			const struct cpg_address *left, size_t lefts, const struct cpg_address *joined, size_t joins) {
	struct state state = {0};
	for (size_t i = 0; i < count; i++) state.name += (uint64_t)all[i].pid * all[i].pid + all[i].nodeid;
	groups[name->value[0] - '0'] = (struct group){state.name, count, 0};
	multicast(h, &state, sizeof state);
}

static void exchange(void) {
	cpg_handle_t h[2] = {join("0", on_state, on_exchange), join("1", on_state, on_exchange)};
	struct pollfd events[2] = {{.events = POLLIN}, {.events = POLLIN}};
	for (int i = 0; i < 2; i++) cpg_fd_get(h[i], &events[i].fd);
	while (poll(events, 2, -1) > 0)
		for (int i = 0; i < 2; i++)
			if (events[i].revents && cpg_dispatch(h[i], CS_DISPATCH_ALL) != CS_OK) return;
}

static struct { sem_t arrived; _Atomic double last; } *shared;
static size_t members, delivered;

static void share(const char *file) {
	int fd = open(file, O_RDWR | O_CREAT, 0600);
	if (fd < 0 || ftruncate(fd, sizeof *shared)) exit(1);
	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
}

static void on_heard(cpg_handle_t h, const struct cpg_name *name, uint32_t from, uint32_t pid, void *bytes, size_t len) {
	shared->last = now();
	sem_post(&shared->arrived);
}

static void on_own(cpg_handle_t h, const struct cpg_name *name, uint32_t from, uint32_t pid, void *bytes, size_t len) { delivered++; }

static void on_members(cpg_handle_t h, const struct cpg_name *name, const struct cpg_address *all, size_t count,
		       const struct cpg_address *left, size_t lefts, const struct cpg_address *joined, size_t joins) { members = count; }

static int ascending(const void *a, const void *b) { return (*(double *)a > *(double *)b) - (*(double *)a < *(double *)b); }

static void talk(size_t listeners, double seconds, double pause_ms) {
	static double took[SAMPLES_MAX];
	char message[64] = {0};
	size_t count = 0;
	sem_init(&shared->arrived, 1, 0);
	cpg_handle_t h = join("talk", on_own, on_members);
	while (members <= listeners)
		if (cpg_dispatch(h, CS_DISPATCH_ONE) != CS_OK) exit(1);
	for (double end = now() + seconds; now() < end && count < SAMPLES_MAX;) {
		if (pause_ms) usleep(pause_ms * (500 + rand() % 1000));
		double sent = now();
		struct timespec limit = {time(NULL) + 60};
		multicast(h, message, sizeof message);
		for (size_t i = 0; i < listeners; i++)
			if (sem_timedwait(&shared->arrived, &limit)) exit(1);
		took[count++] = shared->last - sent;
		while (delivered < count)
			if (cpg_dispatch(h, CS_DISPATCH_ONE) != CS_OK) exit(1);
	}
	qsort(took, count, sizeof *took, ascending);
	printf("%zu %.9f\n", count, took[count / 2]);
}

struct frame { double due; int from, len; char bytes[1518]; };
static char macs[PORTS_MAX][6];
/* The last of these is the standard input. */
static struct pollfd taps[PORTS_MAX + 1];
/* The number of the only tap that is far away; negative if all are. */
static int far = -1;

/* Passes a frame on to its receivers that are far from its sender, or else to those that are near. */
static void forward(const struct frame *frame, int ports, int is_late) {
	for (int to = 0; to < ports; to++) {
		int is_far = far < 0 || far == frame->from + 1 || far == to + 1;
		if (to != frame->from && is_far == is_late && (frame->bytes[0] & 1 || !memcmp(macs[to], frame->bytes, 6)))
			(void)!write(taps[to].fd, frame->bytes, frame->len);
	}
}

/* Few kernels have netem. */
static void delay(double seconds, int ports) {
	static struct frame frames[FRAMES_MAX];
	size_t oldest = 0, next = 0;
	for (int i = 0; i < ports; i++) {
		struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI};
		sprintf(request.ifr_name, "t%d", i + 1);
		taps[i] = (struct pollfd){open("/dev/net/tun", O_RDWR | O_NONBLOCK), POLLIN};
		if (ioctl(taps[i].fd, TUNSETIFF, &request)) exit(1);
	}
	taps[ports] = (struct pollfd){STDIN_FILENO, POLLIN};
	puts("ready");
	fflush(stdout);
	for (;;) {
		double wait = oldest < next ? frames[oldest % FRAMES_MAX].due - now() : 0.9;
		ppoll(taps, ports + 1, &(struct timespec){0, wait < 0 ? 0 : wait * 1e9}, NULL);
		char line[16] = "";
		if (taps[ports].revents) {
			if (read(STDIN_FILENO, line, sizeof line - 1) <= 0) exit(0);
			far = atoi(line);
		}
		for (int from = 0; from < ports; from++)
			while (taps[from].revents && next - oldest < FRAMES_MAX) {
				struct frame *frame = &frames[next % FRAMES_MAX];
				if ((frame->len = read(taps[from].fd, frame->bytes, sizeof frame->bytes)) < 12) break;
				memcpy(macs[from], frame->bytes + 6, 6);
				frame->from = from, frame->due = now() + seconds, next++;
				forward(frame, ports, 0);
			}
		for (; oldest < next && frames[oldest % FRAMES_MAX].due <= now(); oldest++)
			forward(&frames[oldest % FRAMES_MAX], ports, 1);
	}
}

int main(int count, char **words) {
	if (count < 3) return 2;
	node = words[2];
	if (!strcmp(words[1], "watch")) watch();
	else if (!strcmp(words[1], "exchange")) exchange();
	else if (!strcmp(words[1], "listen")) share(words[2]), cpg_dispatch(join("talk", on_heard, NULL), CS_DISPATCH_BLOCKING);
	else if (count == 6 && !strcmp(words[1], "talk")) share(words[2]), talk(atoi(words[3]), atof(words[4]), atof(words[5]));
	else if (count == 4 && !strcmp(words[1], "delay") && atoi(words[3]) <= PORTS_MAX) delay(atof(words[2]) / 1e6, atoi(words[3]));
	else return 2;
}
