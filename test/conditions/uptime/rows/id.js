import { connect } from 'fenbu/id'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { members } from '../setups.js'

// The shared Redis is not durable, so ids refuse it. It has the same implementation as MySQL, above its store.
export const rows = onEach(['fenbu', 'sqlite', 'postgres', 'mysql', 'etcd'], 'generators and their ids', {
  covers: [...members('id IdSources', 'segment strict snowflakes'), 'id Ids.take', 'id SnowflakeIds.take'],
  on: { sqlite: { gate: ['steady'] }, mysql: { reconnects: true } },
  async open(url) {
    const sources = closing(connect(url, { ttlMs: 40_000 }))
    const lasting = [await sources.snowflakes('orders'), sources.strict('invoices')]
    async function run(_name, signal) {
      const segment = sources.segment('items')
      await Promise.all([...lasting, segment].map((ids) => ids.take({ signal }))).finally(() =>
        segment.close(),
      )
    }
    return { run }
  },
})
