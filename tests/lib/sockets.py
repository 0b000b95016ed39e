# SPDX-License-Identifier: GPL-2.0-or-later
"""Echo servers and clients that check every byte, for moves of processes with sockets.

    sockets.py DIR NAME [--serve PORT] [--lossy] HOST:PORT...

A server echoes TCP and UDP on PORT, and runs the commands that arrive on PORT + 1. Each HOST:PORT
gets several kinds of clients. DIR/NAME.rounds grows whenever all clients have made progress. The
program ends when DIR/NAME.stop exists, and prints PASS, or FAIL and the cause at once. With --lossy, UDP
clients ask again.
"""
import argparse
import ctypes
import errno
import os
import random
import select
import socket
import struct
import sys
import threading
import time
import traceback

TIMEOUT = 120
STOP_S = 80  # less than stop_peer waits, so that the verdict names the client
PACE = 0.02
CLOSED_PORT = 9
stopping = False
kept = {}


def start(function, *args):
    def run():
        try:
            function(*args)
        except BaseException:
            os.write(1, f'FAIL {str(args[:2])[:200]} {traceback.format_exc()}'.encode())
            os._exit(1)
    thread = threading.Thread(target=run, name=str(args[:2])[:200] if function is run_client else None, daemon=True)
    thread.start()
    return thread


def name_of(address):
    return f'{address[0].removeprefix("::ffff:")} {address[1]}'.ljust(63).encode() + b'\n'


def receive(s, size):
    data = bytearray()
    while len(data) < size:
        part = s.recv(size - len(data))
        assert part, f'the connection ended after {len(data)} of {size} bytes'
        data += part
    return data


def socket_for(address, kind):
    s = socket.socket(socket.AF_INET6 if ':' in address[0] else socket.AF_INET, kind)
    s.settimeout(TIMEOUT)
    return s


def listener(port):
    return socket.create_server(('::', port), family=socket.AF_INET6, dualstack_ipv6=True)


# ---- servers ----

def echo(s, peer):
    with s:
        s.sendall(name_of(peer))
        while data := s.recv(1 << 16):
            s.sendall(data)


def accept_all(s, handler):
    while True:
        start(handler, *s.accept())


def echo_datagrams(s):
    while True:
        data, control, _, peer = s.recvmsg(1 << 16, 64)
        s.sendmsg([name_of(peer) + data], [(c[0], c[1], c[2][:16] + bytes(4)) for c in control], 0, peer)


def obey(s, _peer):
    with s, s.makefile() as lines:
        name, *args = lines.readline().split()
        s.sendall(f'{globals()["do_" + name](*args)}\n'.encode())


def serve(port):
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    udp.bind(('::', port))
    start(echo_datagrams, udp)
    start(accept_all, listener(port), echo)
    start(accept_all, listener(port + 1), obey)


# ---- commands ----

def do_listen(port):
    try:
        s = listener(int(port))
    except OSError as e:
        return errno.errorcode[e.errno]
    kept[int(port)] = s

    def serve_one():
        try:
            echo(*s.accept())
        except OSError as e:
            kept['error'] = e
    start(serve_one)
    return s.getsockname()[1]


def do_close(port):
    kept.pop(int(port)).close()
    return 'closed'


def do_lost():
    return 'error' in kept


def do_connect(host, port, count):
    """Holds many connections at once."""
    held = []
    for _ in range(int(count)):
        held.append(socket.create_connection((host, int(port)), TIMEOUT))
        assert receive(held[-1], 64) == name_of(held[-1].getsockname())
    return len(held)


def do_farewell(port, size):
    """Sends SIZE zeros to the next client, and closes before that client has read them."""
    s = listener(int(port))

    def send():
        c = s.accept()[0]
        c.setsockopt(socket.SOL_SOCKET, 32, 4 * int(size))  # SO_SNDBUFFORCE
        c.sendall(bytes(int(size)))
        c.close()
        kept['farewell'] = s
    kept.pop('farewell', None)
    start(send)
    return 'ready'


def do_said_farewell():
    return 'farewell' in kept


def await_event(s, event):
    poll = select.poll()
    poll.register(s, event)
    assert poll.poll(TIMEOUT * 1000)


def connected_pair(port=0):
    with socket.create_server(('127.0.0.1', port)) as server:
        return socket.create_connection(server.getsockname()), server.accept()[0]


def do_arm():
    """Makes sockets whose state CRIU alone would lose."""
    refused, udp_refused, queue = socket.socket(), *(socket.socket(type=socket.SOCK_DGRAM) for _ in 'ab')
    refused.setblocking(False)
    refused.connect_ex(('127.0.0.1', CLOSED_PORT))
    udp_refused.connect(('127.0.0.1', CLOSED_PORT))
    udp_refused.send(b'?')
    queue.bind(('127.0.0.1', 0))
    for data in b'one', b'', b'three' * 2000:
        queue.sendto(data, queue.getsockname())
    reset, resetter = connected_pair()
    resetter.sendall(b'last words')
    resetter.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
    resetter.close()
    half, closer = connected_pair()
    half.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 654321)
    half.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b'reno')
    unbound = socket.socket()
    unbound.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 123456)
    closer.sendall(b'request')
    closer.shutdown(socket.SHUT_WR)
    for s in refused, udp_refused, reset:
        await_event(s, select.POLLERR)
    await_event(half, select.POLLRDHUP)
    kept['armed'] = refused, udp_refused, queue, reset, half, closer, unbound
    return 'armed'


def do_check():
    refused, udp_refused, queue, reset, half, closer, unbound = kept.pop('armed')
    assert receive(reset, 10) == b'last words'
    errors = [s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for s in (refused, udp_refused, reset)]
    assert errors == [errno.ECONNREFUSED, errno.ECONNREFUSED, errno.ECONNRESET], errors
    queue.settimeout(TIMEOUT)
    assert [queue.recv(20000) for _ in range(3)] == [b'one', b'', b'three' * 2000]
    assert not select.select([queue], [], [], 0)[0], 'a datagram came twice'
    assert half.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) == 654321
    assert half.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16).startswith(b'reno')
    assert unbound.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) == 123456
    assert receive(half, 7) == b'request' and half.recv(1) == b''
    half.sendall(b'reply')
    assert receive(closer, 5) == b'reply'
    return 'intact'


def do_aim(host, port):
    """Connects one and the same UDP socket, whose TTL is 7."""
    s = kept.setdefault('aimed', socket_for((host, port), socket.SOCK_DGRAM))
    s.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 7)
    s.connect((host, int(port)))
    return 'aimed'


def do_shoot():
    try:
        kept['aimed'].send(b'shot')
    except OSError as e:
        return errno.errorcode[e.errno]
    return kept['aimed'].recv(100)[64:].decode()


def do_multicast():
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.bind(('127.0.0.1', 0))
        try:
            return s.sendto(b'?', ('239.1.2.3', CLOSED_PORT))
        except OSError as e:
            return errno.errorcode[e.errno]


def do_steer():
    """Makes an unbound socket, and a listener with a program for its SO_REUSEPORT group."""
    kept['unbound'] = socket.socket()
    kept['steered'] = socket.create_server(('127.0.0.1', 0), reuse_port=True)
    return_zero = ctypes.create_string_buffer(struct.pack('HBBI', 6, 0, 0, 0))
    program = struct.pack('HP', 1, ctypes.addressof(return_zero))
    kept['steered'].setsockopt(socket.SOL_SOCKET, 51, program)  # SO_ATTACH_REUSEPORT_CBPF
    return 'steered'


def do_owners():
    return [os.fstat(kept[name].fileno()).st_uid for name in ('unbound', 'steered')]


def do_outlive(port):
    """Keeps a connection on PORT, but not its listener."""
    kept['outliving'] = connected_pair(int(port))
    return 'connected'


def do_converse():
    for _ in range(10):
        for sender, receiver in kept['outliving'], reversed(kept['outliving']):
            sender.sendall(b'x')
            assert receive(receiver, 1) == b'x'
        time.sleep(PACE)
    return 'intact'


# ---- clients: generators that yield after each round ----

def connect(address):
    s = socket_for(address, socket.SOCK_STREAM)
    s.connect(address)
    assert receive(s, 64) == name_of(s.getsockname()), 'the server saw another address'
    return s


def exchange(s, size):
    data = random.randbytes(size)
    sender = start(s.sendall, data)
    assert receive(s, size) == data
    sender.join()


def small_echoes(address):
    with connect(address) as s:
        while True:
            data = random.randbytes(1000)
            s.sendall(data)
            assert receive(s, len(data)) == data
            yield


def large_echoes(address):
    with connect(address) as s:
        while True:
            exchange(s, 300000)
            assert s.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) > 1000, 'the segments are small'
            yield


def new_connections(address):
    while True:
        with connect(address) as s:
            s.sendall(b'x')
            assert receive(s, 1) == b'x'
        yield


def refused_connections(address):
    while True:
        with socket_for(address, socket.SOCK_STREAM) as s:
            error = s.connect_ex((address[0], CLOSED_PORT))
            assert error == errno.ECONNREFUSED, error
        yield


def datagrams(address):
    with socket_for(address, socket.SOCK_DGRAM) as s:
        s.connect(address)
        s.settimeout(1 if options.lossy else TIMEOUT)
        while True:
            data = random.randbytes(random.choice((100, 1400, 5000)))
            s.send(data)
            try:
                while (answer := s.recv(1 << 16)) != name_of(s.getsockname()) + data:
                    assert options.lossy, answer[:64]
                yield
            except TimeoutError:
                assert options.lossy, 'a datagram was lost'


def run_client(client, address, done):
    for _ in client(address):
        done.add((client, address))
        if stopping:
            return
        time.sleep(PACE * (10 if client is large_echoes else 1))


def main():
    global stopping
    if options.serve:
        serve(options.serve)
    clients = small_echoes, large_echoes, new_connections, refused_connections, datagrams
    addresses = [(text.rpartition(':')[0], int(text.rpartition(':')[2])) for text in options.addresses]
    done = set()
    threads = [start(run_client, client, address, done) for address in addresses for client in clients]
    with open(f'{options.dir}/{options.name}.rounds', 'ab', buffering=0) as rounds:
        while not os.path.exists(f'{options.dir}/{options.name}.stop'):
            if len(done) == len(threads):
                done.clear()
                rounds.write(b'.')
            time.sleep(0.1)
    stopping = True
    deadline = time.monotonic() + STOP_S
    for thread in threads:
        thread.join(max(0, deadline - time.monotonic()))
        if thread.is_alive():
            stack = ''.join(traceback.format_stack(sys._current_frames()[thread.ident]))
            os.write(1, f'FAIL {thread.name} does not end:\n{stack}'.encode())
            os._exit(1)
    print('PASS', flush=True)


parser = argparse.ArgumentParser()
parser.add_argument('dir')
parser.add_argument('name')
parser.add_argument('--serve', type=int)
parser.add_argument('--lossy', action='store_true')
parser.add_argument('addresses', nargs='*')
options = parser.parse_intermixed_args()
main()
