import { govern, openLimitStore } from 'fenbu/governance'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { decline, declined, ignore } from '../setups.js'

export const rows = onEach(['redis', 'fenbu'], 'a guard with a shared limit', {
  covers: ['governance Guard.run'],
  open(url) {
    const guard = govern({
      limitStore: closing(openLimitStore(url)),
      limit: { type: 'token-bucket', perSecond: 100_000, shared: { name: 'calls', whenStoreDown: 'allow' } },
    })
    async function run(_name, signal) {
      await guard.run(ignore, { signal })
      await declined(guard.run(decline, { signal }))
    }
    return { run }
  },
})
