// A producer or a consumer that appends what it does to a history: `node worker.mjs <settings as JSON>`. It takes commands
// as lines on its input, and exits with its parent. Runs what `tsc -b` built.
import { createHash } from 'node:crypto'
import { openSync, writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '../../../../dist/mq/index.js'

const TICK_MS = 200
const KEYS = 3
/** Also the time limit for a start while the broker is down. */
const START_MS = 200_000

const { role, name, seed, url, database, history, replicated, replicatesLimited, retryDelayMs } = JSON.parse(
  process.argv[2],
)
const file = openSync(history, 'a')
const record = (type, fields) =>
  writeSync(file, `${JSON.stringify({ type, process: name, atMs: Date.now(), ...fields })}\n`)
/** A whole number below `limit` that depends only on the seed and the choice, however the processes interleave. */
const below = (limit, choice) =>
  createHash('sha256').update(`${seed} ${choice}`).digest().readUInt32BE() % limit

const mq = connect(url, { sendTimeoutMs: 3_000 })
const ordered = { ordered: true, partitions: 2, replicated }
/** Validations end in another order than they start. */
const validate = (value) => delay(below(10, `schema ${value.id}`), { value })
const schema = { '~standard': { version: 1, vendor: 'test', validate } }
const steps = mq.queue('steps', { ...ordered, schema })
const limited = mq.queue('limited', { ...ordered, replicated: replicatesLimited, maxLength: 4 })
const reminders = mq.queue('reminders', { replicated })
const changes = mq.topic('changes', { ordered: true, replicated })
const notices = mq.topic('notices', { replicated })

let isFinishing = false
const commands = await (role === 'producer' ? produce() : consume())
console.log('ready')
for await (const line of createInterface(process.stdin)) {
  isFinishing ||= line === 'finish'
  await commands[line]()
}
process.exit(0)

async function produce() {
  const [{ default: pg }, { connect: connectTransactions }] = await Promise.all([
    import('pg'),
    import('../../../../dist/transaction/index.js'),
  ])
  const transactions = await connectTransactions({
    log: database,
    databases: { shop: new pg.Pool({ connectionString: database, max: 4 }).on('error', () => {}) },
    topics: [changes, notices],
    leaseMs: 1_500,
  })
  const backlog = mq.queue('backlog', ordered)
  const pending = new Set()
  let count = 0
  const next = ({ name: queue, ordered }, isDelayed = false) => {
    const id = `${queue}/${name}/${++count}`
    if (ordered) return { id, key: `${queue}-${below(KEYS, id)}` }
    return isDelayed ? { id, delayMs: 500 + below(3_000, id) } : { id }
  }
  const track = (ids, sending) => {
    const recordAll = (type, fields) => {
      for (const id of ids) record(type, { id, ...fields })
    }
    const settled = sending.then(
      () => recordAll('confirmed'),
      ({ code, outcome }) => recordAll('failed', { code, outcome }),
    )
    pending.add(settled)
    return settled.then(() => pending.delete(settled))
  }
  // One object serves all sends, and none is awaited.
  const body = {}
  const send = (queue, { id, ...options }) => {
    record('send', { id, ...options, isLimited: queue === limited })
    void track([id], queue.send(Object.assign(body, { id }), options))
  }
  const commit = () => {
    const events = [changes, notices, notices].map((topic, at) => [topic, next(topic, at === 2)])
    for (const [, event] of events) record('send', { ...event, isOutbox: true })
    const committing = transactions.run(async (tx) => {
      for (const [topic, { id, ...options }] of events) await tx.publish(topic, { id }, options)
    })
    return track(
      events.map(([, { id }]) => id),
      committing,
    )
  }
  const repeat = async (everyMs, action) => {
    for (; !isFinishing; await delay(everyMs)) await action()
  }
  void repeat(2 * TICK_MS, commit)
  void repeat(TICK_MS, () => {
    for (const queue of [steps, steps, limited, limited, backlog])
      send(queue, next({ name: queue.name, ordered: true }))
    if (below(2, `${name} ${count}`) === 0) send(reminders, next(reminders, true))
  })
  return { finish: () => Promise.all(pending).then(() => console.log('finished')) }
}

async function consume() {
  let runs = 0
  const handle = async ({ id }, { messageId, attempt, redelivered, headers, signal }) => {
    const run = ++runs
    const isCopy = 'fenbu-resent' in headers || 'fenbu-replays' in headers
    record('start', { id, messageId, run, attempt, redelivered, isCopy })
    await delay(2 + below(30, `duration ${id}`))
    // One message in 50 fails until the run finishes, and two more fail once.
    const kind = below(50, `failure ${id}`)
    const isHandled = isFinishing || kind > 2 || (kind > 0 && attempt > 1)
    record('end', { run, isHandled, isAborted: signal.aborted })
    if (!isHandled) throw new Error('the handler fails')
  }
  const options = {
    retryDelaysMs: [retryDelayMs],
    timeoutMs: START_MS,
    concurrency: 4,
    onDead: (_error, { messageId }) => record('dead', { messageId }),
  }
  const moved = mq.queue('moved', { ...ordered, replicated: replicatesLimited, maxLength: 12 })
  const consumers = await Promise.all([
    ...[steps, limited, moved, reminders].map((queue) => queue.consume(handle, options)),
    changes.subscribe('audit', handle, { ...options, partitions: 2 }),
    notices.subscribe('audit', handle, options),
  ])
  const all = (method) => () => Promise.all(consumers.map((consumer) => consumer[method]()))
  return { pause: all('pause'), resume: all('resume'), finish: () => console.log('finished') }
}
