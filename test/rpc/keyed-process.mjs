// A provider with idempotency keys on disk that is killed at a chosen moment: `node keyed-process.mjs FOLDER EFFECTS
// MOMENT`. EFFECTS is a file with one line for each run of the method. MOMENT: `effect` dies by kill -9 between the
// effect and the result, `begun` after the key is on disk and before the effect, `kept` after the result is on disk and
// before it is sent; `never` does not die.
import { randomUUID } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import { createRpcServer, currentCall, openDedupeLog } from '../../dist/rpc/index.js'

const [folder, effects, moment] = process.argv.slice(2)
const die = () => process.kill(process.pid, 'SIGKILL')
const log = await openDedupeLog(folder)
const store = {
  id: log.id,
  ttlMs: log.ttlMs,
  maxAnswerBytes: log.maxAnswerBytes,
  get status() {
    return log.status
  },
  forget: (key) => log.forget(key),
  async begin(key, digest) {
    const known = await log.begin(key, digest)
    if (moment === 'begun') die()
    return known
  },
  async answer(key, answer) {
    await log.answer(key, answer)
    if (moment === 'kept') die()
  },
}
const server = await createRpcServer()
const pay = async (amount) => {
  const receipt = randomUUID()
  appendFileSync(effects, `${JSON.stringify({ key: currentCall().idempotencyKey, amount, receipt })}\n`)
  if (moment === 'effect') die()
  return receipt
}
await server.provide('bank', { pay }, { deduplicate: { store } })
process.on('disconnect', () => process.exit())
process.send({ port: server.address.port })
