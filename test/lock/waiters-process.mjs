// Holds a lock of its own, and on its parent's command lets many callers wait for one lock with the default options.
import { once } from 'node:events'
import { connect } from '../../dist/lock/index.js'

const [url, name, count] = process.argv.slice(2)
const locks = connect(url)
const unrelated = await locks.lock(`${name}/${process.pid}`, { timeoutMs: 120_000 })
process.send('ready')
await once(process, 'message')

const outcomes = await Promise.allSettled(
  Array.from({ length: Number(count) }, async () => (await locks.lock(name)).close()),
)
const results = outcomes.map(({ reason }) => reason?.code ?? 'served')
process.send({ results, keptUnrelated: unrelated.isHeld() })

// The parent checks the queue while this process, whose entries would otherwise be removed with its session, is alive.
await once(process, 'disconnect')
await locks.close()
