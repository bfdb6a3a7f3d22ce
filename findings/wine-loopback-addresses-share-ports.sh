#!/usr/bin/env bash
# wine 8.0 (Debian 12's 8.0~repack-4): UDP sockets with the same port on 127.0.0.2 and on 127.0.0.3
#
# Expected: both can be bound, as on the Linux below. That is the usual way to run several cluster nodes on one machine.
# Instead: the second bind fails with WSAEADDRINUSE:
#
#   127.0.0.2: 0
#   127.0.0.3: 10048
#
# Needs Debian 12 with libwine installed, and gcc-mingw-w64-x86-64.
set -euo pipefail
cd "$(mktemp -d)"
trap 'usr/lib/wine/wineserver64 -w; rm -r "$PWD"' EXIT

apt-get download -qq {wine64,libwine}=8.0~repack-4 2>/dev/null
for package in *.deb; do dpkg -x "$package" .; done
# This library is only generated when the package is installed.
cp /usr/lib/x86_64-linux-gnu/wine/x86_64-windows/zlib1.dll usr/lib/x86_64-linux-gnu/wine/x86_64-windows
x86_64-w64-mingw32-gcc -xc - -o probe.exe -lws2_32 <<'END'
#include <stdio.h>
#include <winsock2.h>

int main(void) {
  WSADATA data;
  WSAStartup(MAKEWORD(2, 2), &data);
  for (int last = 2; last <= 3; last++) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(25405), .sin_addr.s_addr = htonl(0x7f000000 + last)};
    int failed = bind(socket(AF_INET, SOCK_DGRAM, 0), (struct sockaddr *)&address, sizeof address);
    printf("127.0.0.%d: %d\n", last, failed ? WSAGetLastError() : 0);
  }
}
END
export WINEPREFIX=$PWD/prefix WINESERVER=$PWD/usr/lib/wine/wineserver64 WINEDEBUG=-all
seen=$(usr/lib/wine/wine64 probe.exe 2>/dev/null | tr -d '\r')
echo "$seen"
[ "$seen" = $'127.0.0.2: 0\n127.0.0.3: 10048' ]
