/* Programs on corosync's libraries, for `python3 benches/scripts/clients`.
 *
 *   client listen FILE      notes in FILE when each message arrives
 *   client latency FILE     sends to two listeners; prints median and 99th percentile in µs, on an idle ring and back to back
 *   client cost SIZE        prints the CPU time per message of its sending and its receiving thread in µs
 *   client idle COUNT       opens connections to all services in turn, prints a line, and does nothing
 *
 * All hosts are one machine, so they share a clock, and FILE. */
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define LISTENERS 2
#define SAMPLES_MAX 100000
/* Messages under way at once; so few that the library never has to try again. */
#define BURST 200

#define MUST(call) \
	for (cs_error_t result; (result = (call)) != CS_OK; usleep(1000)) \
		if (result != CS_ERR_TRY_AGAIN) { \
			fprintf(stderr, "%s: %d\n", #call, result); \
			exit(1); \
		}

static struct {
	sem_t arrived;
	_Atomic double last;
} *shared;
static size_t members;
static sem_t burst_arrived;
static char payload[1 << 16];

static double seconds(clockid_t clock) {
	struct timespec it;

	clock_gettime(clock, &it);
	return it.tv_sec + it.tv_nsec / 1e9;
}

static void note(cpg_handle_t h, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data, size_t len) {
	shared->last = seconds(CLOCK_MONOTONIC);
	sem_post(&shared->arrived);
}

static void count(cpg_handle_t h, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data, size_t len) {
	static unsigned long delivered;

	if (++delivered % BURST == 0)
		sem_post(&burst_arrived);
}

static void changed(cpg_handle_t h, const struct cpg_name *group, const struct cpg_address *all, size_t all_count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count) {
	members = all_count;
}

static cpg_handle_t join(const char *name, cpg_deliver_fn_t deliver) {
	cpg_callbacks_t callbacks = {deliver, changed};
	struct cpg_name group = {strlen(name)};
	cpg_handle_t h;

	strcpy(group.value, name);
	MUST(cpg_initialize(&h, &callbacks));
	MUST(cpg_join(h, &group));
	return h;
}

static void send_bytes(cpg_handle_t h, size_t len) {
	struct iovec vector = {payload, len};

	MUST(cpg_mcast_joined(h, CPG_TYPE_AGREED, &vector, 1));
}

static void *dispatch(void *h) {
	cpg_dispatch(*(cpg_handle_t *)h, CS_DISPATCH_BLOCKING);
	return NULL;
}

static void share(const char *file) {
	int fd = open(file, O_RDWR | O_CREAT, 0600);

	if (fd < 0 || ftruncate(fd, sizeof *shared))
		exit(1);
	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
}

static int ascending(const void *a, const void *b) {
	return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* Sends each message after the previous one has arrived everywhere, and a pause of `pause` to three times that, in µs. */
static void sample(cpg_handle_t h, double duration, int pause) {
	static double took[SAMPLES_MAX];
	size_t samples = 0;

	for (double end = seconds(CLOCK_MONOTONIC) + duration; seconds(CLOCK_MONOTONIC) < end && samples < SAMPLES_MAX;) {
		if (pause)
			usleep(pause + rand() % (2 * pause));
		double sent = seconds(CLOCK_MONOTONIC);
		send_bytes(h, 64);
		for (int i = 0; i < LISTENERS; i++)
			sem_wait(&shared->arrived);
		took[samples++] = shared->last - sent;
		MUST(cpg_dispatch(h, CS_DISPATCH_ONE));
	}
	qsort(took, samples, sizeof *took, ascending);
	printf("%f %f\n", took[samples / 2] * 1e6, took[samples * 99 / 100] * 1e6);
}

static void latency(void) {
	sem_init(&shared->arrived, 1, 0);
	cpg_handle_t h = join("latency", NULL);
	while (members <= LISTENERS)
		MUST(cpg_dispatch(h, CS_DISPATCH_ONE));
	sample(h, 4, 20000);
	sample(h, 1, 0);
}

static void cost(size_t len) {
	cpg_handle_t h = join("cost", count);
	unsigned long sent = 0;
	pthread_t receiver;
	clockid_t receiving;

	sem_init(&burst_arrived, 0, 0);
	pthread_create(&receiver, NULL, dispatch, &h);
	pthread_getcpuclockid(receiver, &receiving);
	double before = seconds(CLOCK_THREAD_CPUTIME_ID);
	for (double end = seconds(CLOCK_MONOTONIC) + 1; seconds(CLOCK_MONOTONIC) < end; sem_wait(&burst_arrived))
		for (int i = 0; i < BURST; i++, sent++)
			send_bytes(h, len);
	printf("%f %f\n", (seconds(CLOCK_THREAD_CPUTIME_ID) - before) / sent * 1e6, seconds(receiving) / sent * 1e6);
}

static void idle(int connections) {
	for (int i = 0; i < connections; i += 5) {
		quorum_callbacks_t quorum = {0};
		votequorum_callbacks_t votequorum = {0};
		corosync_cfg_callbacks_t cfg = {0};
		uint64_t h;
		uint32_t type;
		char name[32];

		sprintf(name, "idle%d", i);
		join(name, NULL);
		MUST(cmap_initialize(&h));
		MUST(corosync_cfg_initialize(&h, &cfg));
		MUST(quorum_initialize(&h, &quorum, &type));
		MUST(quorum_trackstart(h, CS_TRACK_CHANGES));
		MUST(votequorum_initialize(&h, &votequorum));
		MUST(votequorum_trackstart(h, 0, CS_TRACK_CHANGES));
	}
	puts("connected");
	fflush(stdout);
	pause();
}

int main(int argc, char **argv) {
	if (argc != 3)
		return 2;
	if (!strcmp(argv[1], "listen")) {
		share(argv[2]);
		cpg_handle_t h = join("latency", note);
		dispatch(&h);
	} else if (!strcmp(argv[1], "latency")) {
		share(argv[2]);
		latency();
	} else if (!strcmp(argv[1], "cost")) {
		cost(atoi(argv[2]));
	} else {
		idle(atoi(argv[2]));
	}
	return 0;
}
