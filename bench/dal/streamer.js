// node streamer.js URL URL: streams all events in order, and prints how far the resident memory grew.
import { openShards } from './shards.js'

const db = openShards(process.argv.slice(2))
const events = db.selectFrom('events').selectAll().orderBy('id')
await events.limit(10).execute()
const [before, startMs] = [process.memoryUsage.rss(), performance.now()]
let [rows, peak] = [0, before]
for await (const { id } of events.stream()) {
  if (Number(id) !== rows++) throw new Error(`row ${rows} has the id ${id}`)
  if (rows % 1_000 === 0) peak = Math.max(peak, process.memoryUsage.rss())
}
console.log(
  JSON.stringify({ rows, extraMb: (peak - before) / 1e6, seconds: (performance.now() - startMs) / 1_000 }),
)
await db.destroy()
