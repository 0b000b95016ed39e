# SPDX-License-Identifier: GPL-2.0-or-later
# A server and its clients in one event loop, with subprocesses.
import asyncio
import sys


async def serve(reader, writer):
    child = await asyncio.create_subprocess_exec("factor", (await reader.readline()).strip(), stdout=asyncio.subprocess.PIPE)
    writer.write((await child.communicate())[0])
    writer.close()


async def main():
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        while line := await asyncio.to_thread(sys.stdin.readline):
            reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
            writer.write(b"1000" + line.encode())
            print((await reader.read()).decode(), end="")
            writer.close()


asyncio.run(main())
