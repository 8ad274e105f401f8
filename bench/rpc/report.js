import { ratioCell, table } from '../harness/page.js'
import { SMALL, STACKS } from './cases.js'

export function report({ cases, versions }) {
  const tables = [
    payloadTable('small object', cases.small64, cases.small1),
    payloadTable('text of 1 KiB', cases.text64, cases.text1),
  ]
  const packages = Object.entries(versions).map(([name, version]) => `${name} ${version}`)
  return [...tables, METHOD, packages.length > 0 && `Versions: ${packages.join(', ')}.`]
    .filter(Boolean)
    .join('\n\n')
}

const METHOD = `Except in the last column, 64 calls are in flight, each awaited by its caller. The server returns the argument; the small object is
\`{ item: '${SMALL}', qty: 1 }\`. Client and server are separate processes with one connection (HTTP/1.1: one for each call in flight).
Both are warmed up (20,000 calls, at least 1 s, at most 4.5 s), and the replies are checked. Raw TCP frames are as long as fenbu's but
are not decoded, and those of one event-loop iteration leave in one write. CPU time is that of client + server.`

function payloadTable(payload, loaded, alone) {
  const rows = Object.entries(loaded).map(([name, one]) => [
    STACKS[name].label,
    one.callsPerSecond,
    ratioCell(one.throughput),
    one.p50Us,
    one.p99Us,
    `${one.clientCpuUs} + ${one.serverCpuUs}`,
    one.replyBytes === undefined ? '' : `${one.requestBytes} + ${one.replyBytes}`,
    alone[name].p50Us,
  ])
  const head = ['calls/s', 'fenbu ÷ this', 'p50, µs', 'p99, µs', 'CPU for a call, µs', 'bytes of a call']
  return table([payload, ...head, 'p50 with 1 in flight, µs'], rows)
}
