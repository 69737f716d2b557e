/*
 * Preloaded into a member (Linux with glibc, 64 bits). Records every file system call below SWEEP_ROOT in the file SWEEP_TRACE,
 * and injects the fault that the file SWEEP_CONTROL describes. trace.ts reads the trace, machine.ts writes the control file.
 *
 * The calls of all threads run one at a time, so the trace has their true order. Syncs are recorded but not carried out: disk.ts
 * computes from the trace what a power cut leaves.
 */
#define _GNU_SOURCE
#include <ctype.h>
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Shared with the test, so it also survives when the member replaces its process. Texts end with a zero byte. */
struct control {
  uint8_t armed;
  uint8_t fired;
  /* Whether the fault lasts. */
  uint8_t onward;
  /* 0, 's' for a short write, or 'p' for a power cut. */
  char effect;
  /* The errno of the call, and of later ones if the fault lasts. */
  int32_t error;
  /* Counts the matching calls down. The fault fires at 0. */
  int32_t remaining;
  /* Counts the calls that change the disk. */
  int32_t changes;
  char call[16];
  char file[224];
};

/* One call while it runs. */
struct call {
  const char *name;
  int fd;
  /* Relative to the root. */
  char path[PATH_MAX];
  char target[PATH_MAX];
  /* A place in the file, or for an open whether it truncates. */
  long offset;
  const void *data;
  size_t length;
  bool changes_disk;
  bool takes_space;
  bool takes_descriptor;
  bool is_short;
  bool is_injected;
};

#define FDS_MAX 65536
enum { UNTRACKED, TRACKED, SYNCHRONOUS };

static uint8_t fds[FDS_MAX];
static const char *root;
static size_t root_length;
static int trace;
static volatile struct control *control;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* The function of the C library that this file hides. */
#define NEXT(name) ({ static __typeof__(name) *next; next ? next : (next = dlsym(RTLD_NEXT, #name)); })
#define SYSCALL NEXT(syscall)
/* Makes `name` another name of a function in this file. */
#define ALIAS(name, target) __asm__(".globl " #name "\n.type " #name ", %function\n.set " #name ", " #target)

__attribute__((constructor)) static void start(void) {
  trace = SYSCALL(SYS_openat, AT_FDCWD, getenv("SWEEP_TRACE"), O_WRONLY | O_APPEND | O_CLOEXEC);
  int fd = SYSCALL(SYS_openat, AT_FDCWD, getenv("SWEEP_CONTROL"), O_RDWR);
  control = (void *)SYSCALL(SYS_mmap, NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0L);
  if (trace < 0 || control == MAP_FAILED) abort();
  SYSCALL(SYS_close, fd);
  root_length = strlen(getenv("SWEEP_ROOT"));
  root = getenv("SWEEP_ROOT");
}

static bool below_root(const char *path, char *relative) {
  if (root == NULL || strncmp(path, root, root_length) != 0) return false;
  const char *rest = path + root_length;
  if (*rest != '/' && *rest != 0) return false;
  strcpy(relative, *rest == 0 ? "." : rest + 1);
  return true;
}

/* Asks the kernel, because the file may have been renamed, or closed inside the C library. */
static bool path_of_fd(int fd, char *relative) {
  if (fd < 0 || fd >= FDS_MAX || fds[fd] == UNTRACKED) return false;
  char link[32], path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (length < 0) return false;
  path[length] = 0;
  char *deleted = strstr(path, " (deleted)");
  if (deleted != NULL) *deleted = 0;
  return below_root(path, relative);
}

static bool path_at(int directory, const char *path, char *relative) {
  if (path == NULL) return false;
  if (*path == '/') return below_root(path, relative);
  if (!path_of_fd(directory, relative)) return false;
  if (*path != 0) strcat(strcat(relative, "/"), path);
  return true;
}

/* The kind of a file is its path with N for each decimal or hexadecimal number, such as store.N/N.ldb. */
static void kind_of(const char *path, char *kind) {
  while (*path != 0) {
    size_t word = 0;
    while (isalnum((unsigned char)path[word])) word++;
    bool is_number = word > 0 && strspn(path, "0123456789abcdef") == word && strcspn(path, "0123456789") < word;
    if (word == 0) word = 1;
    if (is_number) *kind++ = 'N';
    else kind = mempcpy(kind, path, word);
    path += word;
  }
  *kind = 0;
}

static void record(const struct call *call, const char *outcome, size_t length) {
  char kind[PATH_MAX], head[4 * PATH_MAX];
  kind_of(call->path, kind);
  bool is_synchronous = call->fd >= 0 && fds[call->fd] == SYNCHRONOUS;
  int size = snprintf(head, sizeof head, "%s\t%s\t%s\t%d\t%d\t%d\t%ld\t%zu\t%s\t%s\n", call->name, kind, outcome, control->armed,
                      call->fd, is_synchronous, call->offset, length, call->path, call->target);
  struct iovec parts[] = {{head, size}, {(void *)call->data, length}};
  if (SYSCALL(SYS_writev, trace, parts, 2) != (long)(size + length)) abort();
}

/* Whether a fault that lasts affects this call, too. */
static bool is_affected(const struct call *call) {
  switch (control->error) {
    case ENOSPC: return call->takes_space;
    case EROFS: return call->changes_disk;
    case EMFILE: return call->takes_descriptor;
    default: return true;
  }
}

static bool fires(const struct call *call) {
  if (!control->armed || strcmp(call->name, (const char *)control->call) != 0) return false;
  char kind[PATH_MAX];
  kind_of(call->path, kind);
  return strcmp(kind, (const char *)control->file) == 0 && --control->remaining == 0;
}

/* Takes the lock. Returns false if the call must fail instead of being carried out. */
static bool begin(struct call *call) {
  pthread_mutex_lock(&lock);
  if (call->changes_disk) control->changes++;
  if (control->fired) {
    call->is_injected = control->onward && is_affected(call);
  } else if (fires(call)) {
    control->fired = true;
    if (control->effect == 'p') {
      record(call, "cut", call->length);
      kill(getpid(), SIGKILL);
      for (;;) pause();
    }
    call->is_short = control->effect == 's';
    call->is_injected = !call->is_short;
  }
  return !call->is_injected;
}

/* Records the call and releases the lock. Returns the result for the caller, with its errno. */
static long end(struct call *call, long result) {
  int error = call->is_injected ? control->error : errno;
  if (call->is_injected) result = -1;
  record(call, call->is_injected ? "fault" : result < 0 ? "error" : "done", call->data != NULL && result > 0 ? result : 0);
  pthread_mutex_unlock(&lock);
  errno = error;
  return result;
}

#define RUN(call, action) end(&(call), begin(&(call)) ? (long)(action) : -1)
/* The body of a function that needs no special care. The last arguments are further fields of `struct call`. */
#define ON_PATH(kind, directory, where, action, ...) \
  struct call call = {.name = kind, .fd = -1, __VA_ARGS__}; \
  return path_at(directory, where, call.path) ? RUN(call, action) : (long)(action)
#define ON_FD(kind, descriptor, action, ...) \
  struct call call = {.name = kind, .fd = descriptor, __VA_ARGS__}; \
  return path_of_fd(descriptor, call.path) ? RUN(call, action) : (long)(action)

/* Opening and closing */

static int open_file(int directory, const char *path, int flags, mode_t mode) {
  bool creates = flags & O_CREAT;
  struct call call = {.name = creates ? "create" : "open", .fd = -1, .offset = (flags & O_TRUNC) != 0, .takes_space = creates,
                      .changes_disk = creates || (flags & O_ACCMODE) != O_RDONLY, .takes_descriptor = true};
  if (!path_at(directory, path, call.path)) return SYSCALL(SYS_openat, directory, path, flags, mode);
  if (begin(&call)) call.fd = SYSCALL(SYS_openat, directory, path, flags & ~O_SYNC, mode);
  if (call.fd >= FDS_MAX) abort();
  if (call.fd >= 0) fds[call.fd] = flags & O_DSYNC ? SYNCHRONOUS : TRACKED;
  return end(&call, call.fd);
}

#define LAST_ARGUMENT(type, after) \
  ({ va_list rest; va_start(rest, after); type value = va_arg(rest, type); va_end(rest); value; })

int open(const char *path, int flags, ...) { return open_file(AT_FDCWD, path, flags, LAST_ARGUMENT(mode_t, flags)); }
int openat(int at, const char *path, int flags, ...) { return open_file(at, path, flags, LAST_ARGUMENT(mode_t, flags)); }
ALIAS(open64, open);
ALIAS(openat64, openat);

/* Only reports errors of earlier writes. As on Linux, the descriptor is closed even then. */
int close(int fd) {
  struct call call = {.name = "close", .fd = fd};
  if (!path_of_fd(fd, call.path) || (NEXT(fcntl)(fd, F_GETFL) & O_ACCMODE) == O_RDONLY) return SYSCALL(SYS_close, fd);
  begin(&call);
  fds[fd] = UNTRACKED;
  return end(&call, SYSCALL(SYS_close, fd));
}

static int lock_file(int fd, int command, void *argument) { ON_FD("lock", fd, NEXT(fcntl)(fd, command, argument)); }

int fcntl(int fd, int command, ...) {
  void *argument = LAST_ARGUMENT(void *, command);
  return command == F_SETLK ? lock_file(fd, command, argument) : NEXT(fcntl)(fd, command, argument);
}
ALIAS(fcntl64, fcntl);

/* Writing */

/* `offset` is -1 for the position of the descriptor. */
static ssize_t write_file(struct call *call, const void *data, size_t length, off_t offset) {
  int fd = call->fd;
  struct stat status;
  SYSCALL(SYS_fstat, fd, &status);
  bool appends = NEXT(fcntl)(fd, F_GETFL) & O_APPEND;
  call->offset = appends ? status.st_size : offset < 0 ? lseek(fd, 0, SEEK_CUR) : offset;
  call->data = data;
  call->length = length;
  call->changes_disk = true;
  call->takes_space = call->offset + (off_t)length > status.st_size;
  if (!begin(call)) return end(call, -1);
  if (call->is_short) length -= length / 2;
  return end(call, offset < 0 ? SYSCALL(SYS_write, fd, data, length) : SYSCALL(SYS_pwrite64, fd, data, length, offset));
}

static ssize_t write_parts(struct call *call, const struct iovec *parts, int count, off_t offset) {
  size_t length = 0;
  for (int at = 0; at < count; at++) length += parts[at].iov_len;
  char *joined = malloc(length + 1), *next = joined;
  for (int at = 0; at < count; at++) next = mempcpy(next, parts[at].iov_base, parts[at].iov_len);
  ssize_t result = write_file(call, joined, length, offset);
  free(joined);
  return result;
}

#define ON_WRITE(tracked, untracked) \
  struct call call = {.name = "write", .fd = fd}; \
  return path_of_fd(fd, call.path) ? (tracked) : (untracked)

ssize_t write(int fd, const void *data, size_t length) {
  ON_WRITE(write_file(&call, data, length, -1), NEXT(write)(fd, data, length));
}
ssize_t pwrite(int fd, const void *data, size_t length, off_t offset) {
  ON_WRITE(write_file(&call, data, length, offset), NEXT(pwrite)(fd, data, length, offset));
}
ssize_t writev(int fd, const struct iovec *parts, int count) {
  ON_WRITE(write_parts(&call, parts, count, -1), NEXT(writev)(fd, parts, count));
}
ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
  ON_WRITE(write_parts(&call, parts, count, offset), NEXT(pwritev)(fd, parts, count, offset));
}
ALIAS(pwrite64, pwrite);
ALIAS(pwritev64, pwritev);

int ftruncate(int fd, off_t size) { ON_FD("truncate", fd, NEXT(ftruncate)(fd, size), .offset = size, .changes_disk = true); }
ALIAS(ftruncate64, ftruncate);

int fsync(int fd) {
  struct call call = {.name = "sync", .fd = fd, .changes_disk = true};
  return path_of_fd(fd, call.path) ? RUN(call, 0) : NEXT(fsync)(fd);
}
ALIAS(fdatasync, fsync);

/* Reading */

ssize_t read(int fd, void *data, size_t length) { ON_FD("read", fd, NEXT(read)(fd, data, length)); }
ssize_t pread(int fd, void *data, size_t length, off_t at) { ON_FD("read", fd, NEXT(pread)(fd, data, length, at)); }
ssize_t readv(int fd, const struct iovec *parts, int count) { ON_FD("read", fd, NEXT(readv)(fd, parts, count)); }
ssize_t preadv(int fd, const struct iovec *parts, int count, off_t at) { ON_FD("read", fd, NEXT(preadv)(fd, parts, count, at)); }
/* Nothing counts as cached, so that each read is one that can fail. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t at, int flags) {
  if (!(flags & RWF_NOWAIT)) return preadv(fd, parts, count, at);
  errno = EAGAIN;
  return -1;
}
ALIAS(pread64, pread);
ALIAS(preadv64, preadv);

static long map_file(void *at, size_t length, int protection, int flags, int fd, off_t offset) {
  ON_FD("read", fd, SYSCALL(SYS_mmap, at, length, protection, flags, fd, offset));
}
void *mmap(void *at, size_t length, int protection, int flags, int fd, off_t offset) {
  return (void *)map_file(at, length, protection, flags, fd, offset);
}
ALIAS(mmap64, mmap);

int access(const char *path, int mode) { ON_PATH("access", AT_FDCWD, path, NEXT(access)(path, mode)); }
int statfs(const char *path, struct statfs *status) { ON_PATH("stat", AT_FDCWD, path, NEXT(statfs)(path, status)); }
ALIAS(statfs64, statfs);

static int stat_at(int at, const char *path, struct stat *status, int flags) {
  ON_PATH("stat", at, path, SYSCALL(SYS_newfstatat, at, path, status, flags));
}
int stat(const char *path, struct stat *status) { return stat_at(AT_FDCWD, path, status, 0); }
int lstat(const char *path, struct stat *status) { return stat_at(AT_FDCWD, path, status, AT_SYMLINK_NOFOLLOW); }
/* Programs that were built for glibc before 2.33 call these. */
int __xstat(int version, const char *path, struct stat *status) { return stat(path, status); }
int __lxstat(int version, const char *path, struct stat *status) { return lstat(path, status); }
ALIAS(stat64, stat);
ALIAS(lstat64, lstat);
ALIAS(__xstat64, __xstat);
ALIAS(__lxstat64, __lxstat);

/* Directories */

DIR *opendir(const char *path) {
  struct call call = {.name = "list", .fd = -1, .takes_descriptor = true};
  if (!path_at(AT_FDCWD, path, call.path)) return NEXT(opendir)(path);
  DIR *directory = NULL;
  RUN(call, (directory = NEXT(opendir)(path)) == NULL ? -1 : 0);
  if (directory != NULL) fds[dirfd(directory)] = TRACKED;
  return directory;
}

int scandir(const char *path, struct dirent ***entries, int (*filter)(const struct dirent *),
            int (*compare)(const struct dirent **, const struct dirent **)) {
  ON_PATH("list", AT_FDCWD, path, NEXT(scandir)(path, entries, filter, compare), .takes_descriptor = true);
}
ALIAS(scandir64, scandir);

int mkdir(const char *path, mode_t mode) {
  ON_PATH("mkdir", AT_FDCWD, path, NEXT(mkdir)(path, mode), .changes_disk = true, .takes_space = true);
}

int unlinkat(int at, const char *path, int flags) {
  ON_PATH("remove", at, path, NEXT(unlinkat)(at, path, flags), .changes_disk = true);
}
int unlink(const char *path) { return unlinkat(AT_FDCWD, path, 0); }
int rmdir(const char *path) { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }
int remove(const char *path) { ON_PATH("remove", AT_FDCWD, path, NEXT(remove)(path), .changes_disk = true); }

int rename(const char *from, const char *to) {
  struct call call = {.name = "rename", .fd = -1, .changes_disk = true};
  bool is_tracked = path_at(AT_FDCWD, from, call.path) && path_at(AT_FDCWD, to, call.target);
  return is_tracked ? RUN(call, NEXT(rename)(from, to)) : NEXT(rename)(from, to);
}

/* Streams, which LevelDB uses. The C library would read and write them without the functions above. */

static ssize_t stream_read(void *fd, char *data, size_t length) { return read((intptr_t)fd, data, length); }
static int stream_close(void *fd) { return close((intptr_t)fd); }

static int stream_seek(void *fd, off64_t *offset, int whence) {
  *offset = lseek((intptr_t)fd, *offset, whence);
  return *offset < 0 ? -1 : 0;
}

/* Continues after a short write, as the C library does. */
static ssize_t stream_write(void *fd, const char *data, size_t length) {
  size_t done = 0;
  while (done < length) {
    ssize_t written = write((intptr_t)fd, data + done, length - done);
    if (written < 0) break;
    done += written;
  }
  return done;
}

FILE *fopen(const char *path, const char *mode) {
  char relative[PATH_MAX];
  if (!path_at(AT_FDCWD, path, relative)) return NEXT(fopen)(path, mode);
  int direction = strchr(mode, '+') != NULL ? O_RDWR : *mode == 'r' ? O_RDONLY : O_WRONLY;
  int creation = *mode == 'w' ? O_CREAT | O_TRUNC : *mode == 'a' ? O_CREAT | O_APPEND : 0;
  int fd = open_file(AT_FDCWD, path, direction | creation, 0666);
  if (fd < 0) return NULL;
  cookie_io_functions_t functions = {stream_read, stream_write, stream_seek, stream_close};
  FILE *stream = fopencookie((void *)(intptr_t)fd, mode, functions);
  /* For fdatasync(fileno(stream)). */
  stream->_fileno = fd;
  return stream;
}
ALIAS(fopen64, fopen);

/* Calls that libuv makes by number */

static long statx_at(long at, long path, long flags, long mask, long status) {
  ON_PATH("stat", at, (const char *)path, SYSCALL(SYS_statx, at, path, flags, mask, status));
}

long syscall(long number, ...) {
  long a[6];
  va_list rest;
  va_start(rest, number);
  for (int at = 0; at < 6; at++) a[at] = va_arg(rest, long);
  va_end(rest);
  switch (number) {
    case SYS_close: return close(a[0]);
    case SYS_statx: return statx_at(a[0], a[1], a[2], a[3], a[4]);
    /* Calls through io_uring would not be seen, whatever UV_USE_IO_URING says. */
    case SYS_io_uring_setup: errno = ENOSYS; return -1;
    default: return SYSCALL(number, a[0], a[1], a[2], a[3], a[4], a[5]);
  }
}
