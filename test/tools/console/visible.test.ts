import { expect, it } from 'vitest'
import { visible } from '../../../web/console/src/visible.ts'

it.each([
  ['订单 a.b', '订单 a.b'],
  [' jobs  old ', '␣jobs␣␣old␣'],
  ['jobs\n', 'jobs\\u{a}'],
  ['a\0\u00a0\u200b\u202eb', 'a\\u{0}\\u{a0}\\u{200b}\\u{202e}b'],
])('the page shows the name %j as %s', (name, shown) => {
  expect(visible(name)).toBe(shown)
})
