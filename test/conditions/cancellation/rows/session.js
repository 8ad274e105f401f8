import { connect } from 'fenbu/session'
import { onEach, patiently, TIMEOUT_MS } from '../setups.js'

export const rows = onEach(['postgres', 'mysql', 'redis', 'fenbu'], 'destroy', {
  covers: ['session SessionsOptions.timeoutMs'],
  conditions: ['timeout'],
  codes: ['SESSION_STORE_UNAVAILABLE'],
  async open({ url, direct, own }) {
    const others = own(await connect(direct, { namespace: 'shop', timeoutMs: 30_000 }))
    const { id } = await others.create({ cart: 1 })
    const sessions = own(
      await patiently(() => connect(url, { namespace: 'shop', timeoutMs: TIMEOUT_MS, poolSize: 1 })),
    )
    await patiently(() => sessions.load(id))
    return {
      call: () => sessions.destroy(id),
      happened: async () => (await others.load(id)) === undefined,
      isLeft: () =>
        sessions.create({}).then(
          () => false,
          () => true,
        ),
    }
  },
})
