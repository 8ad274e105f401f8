// Backup and restore of a million messages through the real commands: the time, and the extra memory of each process.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { table } from './harness/page.js'
import { freePort } from './harness/ports.js'
import { publish } from './harness/published.js'
import { rounded } from './harness/statistics.js'
import { peakResidentBytes, residentBytes } from './mq/brokers.js'
import { message, RawClient } from './mq/raw-client.js'

export const title = 'Backup and restore'

const QUEUE = 'backlog'
const BODY_BYTES = 1_000
const PER_WRITE = 50
const WINDOW = 5_000
/** Makes a command print its peak resident memory, in bytes, to file descriptor 3 as it exits. */
const REPORT_PEAK = `data:text/javascript,import{writeSync}from'node:fs';import{isMainThread}from'node:worker_threads';if(isMainThread)process.on('exit',()=>writeSync(3,String(process.resourceUsage().maxRSS*1024)))`

export async function run({ log, quick }) {
  const count = quick ? 20_000 : 1_000_000
  const cli = join(publish(), 'cli/main.js')
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-'))
  const command = (...args) => runCommand(cli, folder, args)
  const restore = (name) =>
    command('restore', `${name}.backup`, '--data', name, '--ledger', `${name}-ledger`, '--new-ledger')
  let server
  try {
    server = await startServer(cli, folder, 'source')
    const backUp = (name) => command('backup', `${name}.backup`, '--url', `127.0.0.1:${server.port}`)
    const idle = { backup: await backUp('empty'), restore: await restore('empty') }
    await fill(server, count)
    log(`${count} messages wait`)
    const beforeBytes = residentBytes(server)
    // Resets the kernel's record of the peak.
    writeFileSync(`/proc/${server.pid}/clear_refs`, '5')
    const probe = await startProbe(server)
    const backup = await backUp('full')
    const serverPeakBytes = peakResidentBytes(server)
    const confirms = await probe.stop()
    await server.stop()
    await rm(join(folder, 'source'), { recursive: true })
    log(`backed up in ${backup.seconds} s`)
    const restored = await restore('full')
    log(`restored in ${restored.seconds} s`)
    server = await startServer(cli, folder, 'full')
    await drain(server, count)
    const memory = (peakBytes, baseBytes) => ({
      peakMb: megabytes(peakBytes),
      extraMb: megabytes(peakBytes - baseBytes),
    })
    return {
      bench: 'backup',
      count,
      fileMb: megabytes(backup.result.bytes),
      server: { ...memory(serverPeakBytes, beforeBytes), ...confirms },
      backup: { seconds: backup.seconds, ...memory(backup.peakBytes, idle.backup.peakBytes) },
      restore: { seconds: restored.seconds, ...memory(restored.peakBytes, idle.restore.peakBytes) },
    }
  } finally {
    await server?.stop()
    await rm(folder, { recursive: true, force: true })
  }
}

async function startServer(cli, cwd, data) {
  const port = await freePort()
  const args = [cli, 'server', '--port', `${port}`, '--data', data, '--log-level', 'warn']
  const child = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  await Promise.race([once(child.stdout, 'data'), closed])
  if (child.exitCode !== null) throw new Error(`the server on ${data} did not start`)
  const stop = async () => {
    child.kill('SIGTERM')
    await closed
  }
  return { port, pid: child.pid, stop }
}

async function runCommand(cli, cwd, args) {
  const startMs = performance.now()
  const stdio = ['ignore', 'pipe', 'inherit', 'pipe']
  const child = spawn(process.execPath, ['--import', REPORT_PEAK, cli, ...args, '--json'], { cwd, stdio })
  const [json, peak, [status]] = await Promise.all([
    child.stdout.toArray(),
    child.stdio[3].toArray(),
    once(child, 'close'),
  ])
  if (status !== 0) throw new Error(`fenbu ${args.join(' ')} failed`)
  const seconds = rounded((performance.now() - startMs) / 1000)
  return { seconds, peakBytes: Number(peak.join('')), result: JSON.parse(json.join('')) }
}

async function openPublisher(server, queue) {
  const client = await RawClient.open(server.port)
  await client.declare(queue, true)
  await client.confirm()
  return client
}

async function fill(server, count) {
  const client = await openPublisher(server, QUEUE)
  const some = Buffer.concat(Array(PER_WRITE).fill(message(QUEUE, Buffer.alloc(BODY_BYTES, 0x61), true)))
  let published = 0
  await until(client, () => {
    for (; published < Math.min(count, client.confirmed + WINDOW); published += PER_WRITE) client.write(some)
    return client.confirmed >= count
  })
  client.end()
}

/** Publishes to another queue, one message at a time, and records the longest wait for a confirm. */
async function startProbe(server) {
  const client = await openPublisher(server, 'probe')
  let isRunning = true
  const probing = (async () => {
    let [confirms, longestMs] = [0, 0]
    while (isRunning) {
      const sentMs = performance.now()
      client.write(message('probe', Buffer.alloc(100), true))
      confirms++
      await until(client, () => client.confirmed >= confirms)
      longestMs = Math.max(longestMs, performance.now() - sentMs)
    }
    client.end()
    return { confirms, longestConfirmMs: Math.round(longestMs) }
  })()
  return {
    stop() {
      isRunning = false
      return probing
    },
  }
}

async function drain(server, count) {
  const client = await RawClient.open(server.port)
  const stored = (await client.declare(QUEUE, true)).readUInt32BE(4 + 1 + QUEUE.length)
  if (stored !== count) throw new Error(`the restored queue has ${stored} of ${count} messages`)
  await client.consume(QUEUE, WINDOW, 50)
  await until(client, () => client.delivered >= count)
  client.end()
}

function until(client, isDone) {
  return new Promise((resolve) => {
    client.onProgress = () => isDone() && resolve()
    client.onProgress()
  })
}

const megabytes = (bytes) => Math.round(bytes / 1e6)

export function report({ count, fileMb, server, backup, restore }) {
  const rows = [
    ['the server, during the backup', '', server.peakMb, server.extraMb],
    ['`fenbu backup`', backup.seconds, backup.peakMb, backup.extraMb],
    ['`fenbu restore`', restore.seconds, restore.peakMb, restore.extraMb],
  ]
  const head = [
    `${count} persistent messages of ${BODY_BYTES} B`,
    'seconds',
    'peak resident memory, MB',
    'of that extra, MB',
  ]
  return `${table(head, rows)}

One run on a standalone server; the file has ${fileMb} MB. Extra memory is the peak above the server's memory just before the backup, and
above the peak of the same command for an empty server. The times include verification. During the backup another publisher got
${server.confirms} confirms, one at a time; the slowest took ${server.longestConfirmMs} ms. All messages are consumed from the restored server.`
}
