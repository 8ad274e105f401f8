import { expect, it } from 'vitest'
import { HEADER } from '../../../src/mq/internal.ts'
import { errorGroupOf } from '../../../src/tools/inspect/queues/message-filter.ts'

it.each([
  ['order 404 failed with status code 503', 'order # failed with status code 503'],
  ['HTTP 401 after 250 ms', 'HTTP 401 after # ms'],
  ['status: 12345', 'status: #'],
])('the error "%s" is in the group "%s"', (error, group) => {
  expect(errorGroupOf({ properties: { headers: new Map([[HEADER.ERROR, error]]) } })).toBe(group)
})
