import { expect, test } from 'vitest'
import { WORDS } from '../../examples/shop/page/dictionary.js'
import { CATALOGUE } from '../../examples/shop/src/domain/catalogue.ts'

test.each([...CATALOGUE.keys()])('the English page shows an English name beside %s', (item) => {
  const shown = WORDS.en.itemName(item)
  expect(shown).toContain(item)
  expect(shown.replace(item, '')).toMatch(/[a-z]{3}/)
  expect(WORDS['zh-CN'].itemName(item)).toBe(item)
})

test('the English page shows an item that is not in the catalogue as it was ordered', () => {
  expect(WORDS.en.itemName('显示器')).toBe('显示器')
})
