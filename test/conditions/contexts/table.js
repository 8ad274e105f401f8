// A handler's context survives `{ ...context }` and a JSON logger, and has only its documented members.
//
// `run(take)` of a row starts a handler that calls `take(context)`. That returns a copy, which the handler
// goes on to use. `members` lists the documented names.
import assert from 'node:assert/strict'
import { until } from '../cell.js'

/** Each context of the table has little data, so a longer text has internals. */
const JSON_LENGTH_MAX = 1_000

export const isPlace = ({ isInput, name, id }) =>
  !isInput && id.endsWith(')') && /^(?:contexts?|call|flow|tx|term|head)$/.test(name)

export const reasons = {
  'it is internal': [],
  "it is an object of Nest or of the application's ORM": [
    'nestjs EndHook(context)',
    'nestjs StartHook(context)',
    'transaction Inbox.guarded(work)(tx)',
    'transaction Inbox.idempotent(handler)(tx)',
    'workflow DefineOptions.onAbort(tx)',
    'workflow Flow.transaction(work)(tx)',
    'workflow FlowTransactionOptions.compensate(tx)',
  ],
}

export const conditionsOf = () => ['is copied and logged']

export async function check({ members, run }) {
  const names = members.split(' ').sort()
  const seen = []
  await run((context) => {
    const copy = { ...context }
    seen.push({ context, copy, read: Object.fromEntries(names.map((name) => [name, context[name]])) })
    return copy
  })

  const { context, copy, read } = await until('call of the handler', () => seen[0])
  for (const name of names) assert.ok(name in context, `control: there is no ${name}`)

  assert.deepEqual(
    Object.keys(copy)
      .filter((name) => name !== 'toJSON')
      .sort(),
    names,
  )
  for (const name of names) assert.equal(copy[name], read[name], name)

  const json = JSON.stringify(context)
  assert.ok(json.length < JSON_LENGTH_MAX, json)
  assert.equal(JSON.stringify(copy), json)
  for (const name of names.filter((each) => /string|number|boolean/.test(typeof read[each])))
    assert.equal(JSON.parse(json)[name], read[name], name)
}
