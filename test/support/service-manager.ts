/** A Python program that stands for systemd. Prints each message with the process that the kernel names as its sender. */
export const MANAGER = `
import socket, struct, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind(sys.argv[1].replace("@", "\\0", 1))
print("listening")
while True:
    text, extra, _, _ = s.recvmsg(4096, 32)
    print(struct.unpack("3i", extra[0][2])[0], text.decode())`;
