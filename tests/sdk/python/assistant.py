"""Calls needle's tools with the official MCP SDK, and prints one JSON line for each connection."""

import asyncio
import json
import sys

from mcp import Client, StdioServerParameters


async def main(program: str, url: str, since: str, until: str) -> None:
    stdio = StdioServerParameters(command=program, args=["mcp"], env={"NEEDLE_URL": url})
    for server in (f"{url}/mcp", stdio):
        for mode in ("auto", "legacy"):
            async with Client(server, mode=mode) as client:
                tools = await client.list_tools()
                why = await client.call_tool("why", {"since": since, "until": until})
                bad = await client.call_tool("search", {"query": "a AND ("})
                report = {
                    "mode": mode,
                    "version": client.protocol_version,
                    "tools": len(tools.tools),
                    "why": why.content[0].text,
                    "refuses": bad.is_error,
                }
                print(json.dumps(report))


asyncio.run(main(*sys.argv[1:]))
