// Closes its locks while it holds one and waits for another, reports the codes of the failed calls, and must then exit by itself.
import { connect } from '../../dist/lock/index.js'
import { redisClientOf } from './redis-client.mjs'

const [json, name] = process.argv.slice(2)
const to = JSON.parse(json)
const redis = typeof to === 'string' ? undefined : redisClientOf(to)
const locks = connect(redis ? { redis } : to)
const codeOf = (call) => call.catch(({ code }) => code)

await locks.lock(`${name} held`)
const calls = [codeOf(locks.lead(name, async () => {}))]
// After these round trips the candidate has subscribed to the holder's entry.
for (let n = 0; n < 3; n++) await codeOf(locks.lock(name, { timeoutMs: 0 }))
calls.push(codeOf(locks.lock(name)), codeOf(locks.lock(name, { ttlMs: 9_000 })))
await locks.close()
calls.push(codeOf(locks.lock(name)), codeOf(locks.ready()), codeOf(locks.workerNumber(name)))
redis?.disconnect()
process.send(await Promise.all(calls), () => process.disconnect())
