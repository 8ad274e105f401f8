// Prints the CPU model and the time of a fixed amount of work, so that the times of two runs of the gate can be compared.
// A change to the work makes all earlier figures incomparable.
import { availableParallelism, cpus } from 'node:os'

const ROUNDS = 20
const RECORDS = 50_000

const startedMs = performance.now()
for (let round = 0; round < ROUNDS; round++) work()
const elapsedMs = Math.round(performance.now() - startedMs)

const model = cpus()[0]?.model ?? 'unknown CPU'
console.log(`${model}, ${availableParallelism()} cores, Node ${process.version}; CPU probe: ${elapsedMs} ms`)

/** Allocates, hashes, sorts and parses on one core, as the tests do. */
function work() {
  const records = new Map()
  for (let id = 0; id < RECORDS; id++) records.set(`order-${(id * 7919) % RECORDS}`, { id })
  const sorted = [...records.keys()].sort().map((key) => [key, records.get(key)])
  return JSON.parse(JSON.stringify(sorted))
}
