// The workflows of the fixture `queued-runs`. Shared by its writer and by the test that opens it.
import { z } from 'zod'

export const HOURLY = ['0 * * * *', { timeZone: 'Asia/Shanghai' }]

/** The contract of `booking`. Its schema gives each parse another `ref`, so only the digest of an input identifies a repeat. */
export function bookingContract(defineWorkflow) {
  const seat = z.object({ seat: z.string(), ref: z.number().default(Math.random) })
  return defineWorkflow('booking', { input: seat, signals: { paid: seat } })
}

/** One run of an account at a time. The input is the account. */
export function defineExport(workflows) {
  return workflows.define('export', (flow) => flow.waitFor('end'), {
    perKey: { key: (account) => account, limit: 1 },
  })
}

/** One run in 1,000 s. */
export function defineMail(workflows, sent = []) {
  return workflows.define('mail', (flow) => void sent.push(flow.id), { perSecond: 0.001 })
}

/** One run executes at a time, so that the others wait for the worker after their admission. */
export function defineRender(workflows, render) {
  return workflows.define('render', (flow) => flow.step('render', () => render(flow.id)), {
    concurrency: 1,
    perKey: { key: (page) => page, limit: 1 },
  })
}

/** The input of a run is its id, which `onAbort` adds to `aborted`. */
export function definePurchase(workflows, name, aborted = new Set()) {
  async function run(flow, id) {
    if (id === 'declined') throw new Error('declined')
    await flow.waitFor('paid')
    await flow.clearDeadline()
    return await flow.waitFor('shipped')
  }
  return workflows.define(name, run, { onAbort: (id) => void aborted.add(id) })
}

/** Each run has the problem that its id names. `effects` has the functions `find`, `charge` and `release`. */
export function definePayment(workflows, effects) {
  const RETRIES = {
    retrying: { attempts: 5, delayMs: 600_000 },
    stuck: { attempts: 1, exhausted: 'stuck' },
  }
  return workflows.define('payment', async (flow) => {
    if (flow.id === 'declared') return await flow.step('find', effects.find)
    if (flow.id === 'caught') {
      const error = await flow.step('find', effects.find).catch((each) => each)
      await flow.waitFor('seen')
      return [error.code, error.httpStatus]
    }
    if (flow.id === 'compensating') {
      await flow.step('reserve', () => 'seat 7', { compensate: effects.release })
      throw new Error('sold out')
    }
    return await flow.step('charge', effects.charge, { retry: RETRIES[flow.id] })
  })
}

/** Replays the result of its step after a signal, and returns the members that postgres-js adds to the arrays in it. */
export function defineQuery(workflows, query) {
  return workflows.define('query', async (flow) => {
    const { orders, updates } = await flow.step('query', query)
    await flow.waitFor('read')
    return [orders, ...updates].map((rows) => ({ rows: [...rows], count: rows.count, command: rows.command }))
  })
}
