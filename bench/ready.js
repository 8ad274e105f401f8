// How soon a server is there: from the call of startServer, as tests make it, or of the command, until the port is
// open; against an empty thread and an empty process, which nothing that starts one can beat. What starts is the package
// as it is published.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { table } from './harness/page.js'
import { publish } from './harness/published.js'
import { median, speedRatio } from './harness/statistics.js'

export const title = 'Ready'

const STARTS = { full: 21, quick: 3 }

const CASES = {
  server: inThread,
  emptyThread,
  command: asCommand,
  emptyProcess,
}

export async function run({ log, quick }) {
  const dist = publish()
  const took = Object.fromEntries(Object.keys(CASES).map((name) => [name, []]))
  for (let round = 0; round < (quick ? STARTS.quick : STARTS.full); round++) {
    for (const [name, start] of Object.entries(CASES)) took[name].push(await start(dist))
    log(
      `round ${round + 1}: ${Object.entries(took)
        .map(([name, ms]) => `${name} ${Math.round(ms.at(-1))} ms`)
        .join(', ')}`,
    )
  }
  const readyMs = Object.fromEntries(Object.entries(took).map(([name, ms]) => [name, Math.round(median(ms))]))
  const ratio = (ours, least) => Number((median(took[ours]) / median(took[least])).toFixed(1))
  return {
    bench: 'ready',
    ratios: { server: ratio('server', 'emptyThread'), command: ratio('command', 'emptyProcess') },
    readyMs,
  }
}

export function report({ ratios, readyMs }) {
  const rows = [
    [
      "`startServer({ only: ['mq'] })` of `fenbu/testing`",
      readyMs.server,
      readyMs.emptyThread,
      speedRatio(ratios.server),
    ],
    ['`fenbu server`', readyMs.command, readyMs.emptyProcess, speedRatio(ratios.command)],
  ]
  return `${table(['started', 'ms until its port is open', 'ms of an empty thread or process', 'fenbu ÷ the empty one'], rows)}

A server of the package as it is published, with an empty data folder.`
}

async function inThread(dist) {
  const { startServer } = await import(pathToFileURL(join(dist, 'testing/index.js')).href)
  const startedMs = performance.now()
  const server = await startServer({ only: ['mq'] })
  const tookMs = performance.now() - startedMs
  await server.close()
  return tookMs
}

async function emptyThread() {
  const startedMs = performance.now()
  const worker = new Worker('', { eval: true })
  await once(worker, 'online')
  const tookMs = performance.now() - startedMs
  await worker.terminate()
  return tookMs
}

async function asCommand(dist) {
  const data = mkdtempSync(join(tmpdir(), 'fenbu-bench-'))
  try {
    return await untilFirstLine([join(dist, 'cli/main.js'), 'server', '--port', '0', '--data', data])
  } finally {
    rmSync(data, { recursive: true })
  }
}

function emptyProcess() {
  return untilFirstLine(['-e', 'console.log()'])
}

async function untilFirstLine(args) {
  const startedMs = performance.now()
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  await once(child.stdout, 'data')
  const tookMs = performance.now() - startedMs
  child.kill('SIGTERM')
  await closed
  return tookMs
}
