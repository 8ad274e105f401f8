// Holds a lock and writes on its parent's command without checking the lease, like a process that is paused between the
// check and the write.
import { connect } from '../../dist/index.js'
import { fenceMetadata } from '../../dist/lock/index.js'

const [url, ttlMs] = process.argv.slice(2)
const app = await connect(url, { registry: { cacheFolder: false } })
const lease = await app.lock('ledger', { ttlMs: Number(ttlMs) })
const ledger = app.service('ledger', { metadata: fenceMetadata(lease.token), timeoutMs: 30_000 })

process.on('message', async () => {
  const code = await ledger.write('written by the frozen one').then(
    () => 'written',
    (error) => error.code,
  )
  process.send({ code, held: lease.isHeld(), reason: lease.signal.reason?.code })
})
process.send({ token: String(lease.token.value) })
