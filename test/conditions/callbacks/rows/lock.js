import { SqlFence } from 'fenbu/lock'
import { forEach } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { awaited, leaseListener } from '../kinds.js'

export const rows = {
  lead: awaited(['lock Locks.lead(work)'], async (fn) => {
    const { locks } = await openApp()
    return () => locks.lead('job', fn)
  }),
  'execute of SqlFence': awaited(
    ['lock SqlFence.check(execute)'],
    (fn) => () => new SqlFence({ dialect: 'sqlite' }).check(fn, 'stock', { domain: 'test', value: 1n }),
    { good: () => 1 },
  ),
  ...forEach(
    [
      ['lock', 'a'],
      ['lockAll', ['a', 'b']],
    ],
    ([method, names]) => ({
      [`listener of the signal of ${method}`]: leaseListener(async (listen) => {
        const lease = await (await openApp()).locks[method](names)
        await Promise.all([listen(lease.signal), lease.close()])
      }),
    }),
  ),
  'listener of the signal of lead': leaseListener(async (listen) =>
    (await openApp()).locks.lead('job', async ({ signal }) => void listen(signal)),
  ),
}
