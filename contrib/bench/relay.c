// Forwards TCP connections between two loopback ports, and delays the data in each direction. Needs Linux.
//   relay PORT TARGET_PORT MICROSECONDS
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

// Times are in nanoseconds.
enum { MICROSECOND = 1000, SECOND = 1000000000, SLOTS = 64 };

struct chunk {
    int64_t due;
    ssize_t size;
    char data[65536];
};

static const int on = 1;
static int64_t delay;

static int64_t nanoseconds(struct timespec time) { return (int64_t)time.tv_sec * SECOND + time.tv_nsec; }

// The kernel stamps packets with this clock.
static int64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_REALTIME, &time);
    return nanoseconds(time);
}

// The delay counts from the arrival in the kernel, so it includes the time to wake up. Returns 0 at the end.
static int receive(int from, struct chunk *chunk) {
    struct timespec arrival;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof arrival)];
    struct iovec buffer = {chunk->data, sizeof chunk->data};
    struct msghdr message = {.msg_iov = &buffer, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    chunk->size = recvmsg(from, &message, 0);
    if (chunk->size <= 0) return 0;
    struct cmsghdr *stamp = CMSG_FIRSTHDR(&message);
    if (stamp) memcpy(&arrival, CMSG_DATA(stamp), sizeof arrival);
    chunk->due = (stamp ? nanoseconds(arrival) : now()) + delay;
    return 1;
}

// Keeps reading while earlier chunks wait, so that their delays overlap.
static void forward(int from, int to) {
    static struct chunk queue[SLOTS];
    unsigned head = 0, tail = 0;
    // Waking up and sending take time, so they start early. This follows the median of that time.
    int64_t early = 0;
    for (int open = 1; open || head != tail;) {
        struct chunk *next = head == tail ? NULL : &queue[head % SLOTS];
        int64_t left = next ? next->due - early - now() : 0;
        if (next && left <= 0) {
            if (send(to, next->data, next->size, MSG_NOSIGNAL) != next->size) return;
            if (now() < next->due) early -= MICROSECOND;
            else if (early < delay / 3) early += MICROSECOND;
            if (++head == tail) head = tail = 0;
            continue;
        }
        struct pollfd input = {.fd = open && tail - head < SLOTS ? from : -1, .events = POLLIN};
        if (!next || ppoll(&input, 1, &(struct timespec){left / SECOND, left % SECOND}, NULL) > 0) {
            open = receive(from, &queue[tail % SLOTS]);
            if (open) tail++;
        }
    }
}

// Each direction has a process, which ends with the relay.
static void start_direction(int from, int to) {
    pid_t child = fork();
    if (child < 0) err(1, "fork");
    if (child) return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setsockopt(from, SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof on);
    setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    forward(from, to);
    shutdown(to, SHUT_WR);
    _exit(0);
}

static struct sockaddr_in loopback(const char *port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(atoi(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

int main(int argc, char **argv) {
    if (argc != 4) errx(2, "usage: relay PORT TARGET_PORT MICROSECONDS");
    struct sockaddr_in own = loopback(argv[1]), target = loopback(argv[2]);
    delay = atoll(argv[3]) * MICROSECOND;
    signal(SIGCHLD, SIG_IGN);
    prctl(PR_SET_TIMERSLACK, 1);
    if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1}))
        warnx("no real-time priority, so the delay grows under load");
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&own, sizeof own) || listen(listener, SOMAXCONN)) err(1, "port %s", argv[1]);
    for (;;) {
        int client = accept(listener, NULL, NULL);
        if (client < 0) err(1, "accept");
        int server = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(server, (struct sockaddr *)&target, sizeof target) == 0) {
            start_direction(client, server);
            start_direction(server, client);
        }
        close(client);
        close(server);
    }
}
