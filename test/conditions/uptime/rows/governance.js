import { connect } from 'fenbu'
import { govern, openLimitStore } from 'fenbu/governance'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { decline, declined, ignore } from '../setups.js'

const guards = onEach(['redis', 'fenbu'], 'a guard with a shared limit', {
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

const limiters = onEach(['redis'], 'a limiter', {
  covers: ['app App.limiter', 'governance RateLimiter.take', 'governance RateLimiter.reset'],
  async open(limits) {
    const app = closing(await connect({ registry: 'static:', limits }, { limits: { timeoutMs: 30_000 } }))
    async function run(name, signal) {
      const limiter = app.limiter('logins', { permits: 5, windowMs: 900_000 })
      await limiter.take(name, { signal })
      await limiter.reset(name, { signal })
    }
    return { run }
  },
})

export const rows = { ...guards, ...limiters }
