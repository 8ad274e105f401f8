// Freezes inside an inbox handler for longer than its idle limit, and then handles the message again.
import { AttemptTimer } from '../../dist/platform/base/internal.js'
import { nodeClock, nodeTimers } from '../../dist/platform/host/index.js'
import { openInbox } from '../../dist/transaction/index.js'
import { load, openClient } from './clients/clients.mjs'

const [name, url] = process.argv.slice(2)

// The clients of the tests have error listeners, which many applications lack.
const { prototype } = load('pg').Pool
if (['driver', 'drizzle', 'kysely'].includes(name)) {
  prototype.on = function ignore() {
    return this
  }
}
const { client, insert, close } = await openClient(name, url)
Reflect.deleteProperty(prototype, 'on')

const inbox = await openInbox(client)
await inbox.close()
const handle = inbox.idempotent('shop', async (id, tx, { freezeMs }) => {
  await insert(tx, id)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, freezeMs)
})

// The signal never aborts, so only the server can end the transaction.
const { signal } = new AbortController()
new AttemptTimer({ timers: nodeTimers, clock: nodeClock }, 500, () => {}).attachTo(signal)
const outcome = await handle(1, { messageId: 'a', signal, freezeMs: 1_500 }).then(
  () => 'committed',
  () => 'failed',
)

// A pool may lend the closed connection once more.
const redeliver = () => handle(1, { messageId: 'a', freezeMs: 0 })
await redeliver().catch(redeliver)
await close()
console.log(outcome)
