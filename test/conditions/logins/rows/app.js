import { connect } from 'fenbu'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

const rowOf = (targetsOf) => ({
  covers: ['app connect'],
  async open(url, options) {
    const app = closing(await connect(targetsOf(url), { timeoutMs: 5_000, ...options }))
    return { use: async () => (await app.lock(uniqueName())).close(), problem: () => app.status.notes }
  },
})

export const rows = {
  ...onEngines(
    'an application',
    ['postgres', 'redis', 'fenbu'],
    rowOf((url) => url),
  ),
  ...onEngines('its separate locks', ['postgres', 'redis', 'fenbu'], {
    ...rowOf((lock) => ({ lock, registry: 'static:' })),
    gate: { redis: ['a revoked login'] },
  }),
}
