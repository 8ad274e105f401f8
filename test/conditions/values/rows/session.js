import { connect } from 'fenbu/session'
import { closing, forEach, given } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { FRAMEWORKS } from '../../setups/frameworks.js'
import { carrier, ERROR, JSON_TEXT, keyed, UNCHECKED_JSON } from '../kinds.js'

const open = async (engine) =>
  engine
    ? closing(await connect(given[engine], { namespace: 'shop' }))
    : (await openApp()).sessions({ namespace: 'shop' })

/** Saves a value in one request, and reads it in the next. */
async function throughRequests(start) {
  let route
  const request = await start(await open(), async (...args) => route(...args))
  return async ({ field }) => {
    let refusal
    route = async (data, save) => {
      Object.assign(data, { field, visits: 1 })
      try {
        await save()
      } catch (error) {
        // express-session itself refuses a bigint.
        refusal = /BigInt/.test(error.message) ? { code: 'SESSION_VALUE_INVALID' } : error
        delete data.field
      }
    }
    const response = await request()
    await response.text()
    if (refusal) throw refusal

    const read = {}
    route = (data) => Object.assign(read, { field: structuredClone(data.field) })
    await (await request({ headers: { cookie: response.headers.get('set-cookie').split(';')[0] } })).text()
    return read
  }
}

export const rows = {
  ...forEach([undefined, 'redis', 'postgres', 'mysql'], (engine) => {
    const needs = engine ? [engine] : []
    return {
      [`session on ${engine ?? 'fenbu'}`]: carrier(
        [],
        JSON_TEXT,
        async () => {
          const sessions = await open(engine)
          return async (value) =>
            (await sessions.load((await sessions.create({ ...value, visits: 1 })).id)).data
        },
        { needs, gate: engine ? [] : [ERROR] },
      ),
      [`user on ${engine ?? 'fenbu'}`]: keyed(
        async () => {
          const sessions = await open(engine)
          return async (userId) =>
            (await sessions.create({ userId }).then(() => sessions.listOf(userId))).length === 1
        },
        { needs, collides: ['half an emoji'] },
      ),
    }
  }),
  ...forEach(Object.entries(FRAMEWORKS), ([name, start]) => ({
    [name]: carrier(
      ['session SessionStore.set(session)'],
      // The stores of the frameworks save damaged values as other stores do, and warn.
      name === 'hono' ? JSON_TEXT : UNCHECKED_JSON,
      () => throughRequests(start),
      { needs: ['packages'] },
    ),
  })),
}
