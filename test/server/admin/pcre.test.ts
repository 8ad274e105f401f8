import fc from 'fast-check'
import { expect, it } from 'vitest'
import { translatePcre } from '../../../src/server/admin/pcre.ts'
import { compilePattern } from '../../../src/server/broker/core/index.ts'
import { firstSeed } from '../../effort.ts'

const r = String.raw

it.each([
  '',
  '.*',
  r`^(amq\.gen.*|amq\.default)$`,
  r`^(?!admin)[\w.-]{1,9}?$`,
  r`^[^\-a-z\]]/\/`,
  r`^(\w+)\.\1$`,
  '^订单',
])('leaves the pattern %s unchanged', (pattern) => {
  expect(translatePcre(pattern)).toBe(pattern)
})

it.each([
  [r`^a\-b\_c\ \:`, 'a-b_c :', r`a\-b`],
  [r`^[\w-.]+$`, 'a-b.c', 'a/b'],
  [r`^[+\-0]$`, '-', '.'],
  [r`\Aab\z`, 'ab', 'Aabz'],
  [r`^\Qa.*\E+$`, 'a.**', 'abc'],
  ['^[[:alpha:][:digit:]]+$', 'aZ0', 'a:'],
  ['^[^]a[]', 'b', 'aa'],
  ['^{user}-x]', '{user}-x]', 'user-x'],
  ['(?i)^shop[a-c_-]$', 'SHopB', 'shop@'],
  ['^(?i)[^a]', 'b', 'A'],
  [r`^(?P<one>a|b)\k<one>$`, 'bb', 'ab'],
])('translates %s, which matches %s and not %s', (pattern, granted, refused) => {
  const compiled = compilePattern(translatePcre(pattern))
  expect([compiled.test(granted), compiled.test(refused)]).toEqual([true, false])
})

it.each([
  r`^(a)?\1b`,
  r`(a)|\1`,
  r`\1(a)`,
  r`[^\v]`,
  r`[^\x80-\xff]`,
  '[^]',
  'a++',
  '(?>a)',
  'a(?i)b',
  'a{,3}',
  '(*UTF8)a',
  '[[:^alpha:]]',
])('does not guess the meaning of %s', (pattern) => {
  expect(() => translatePcre(pattern)).toThrow(expect.objectContaining({ code: 'MQ_NOT_IMPLEMENTED' }))
})

it('returns a pattern that is its own translation, or refuses with a typed error', () => {
  const tokens = r`a Z 1 - . ^ $ | ( ) (?! [ [^ ] * ? {2} { } \ \- \w \A \Q \E \1 [:alpha:] 单`.split(' ')
  const patterns = fc.tuple(
    fc.constantFrom('', '(?i)'),
    fc.array(fc.constantFrom(...tokens), { maxLength: 7 }),
  )
  fc.assert(
    fc.property(patterns, ([option, parts]) => {
      let translated: string
      try {
        translated = translatePcre(option + parts.join(''))
      } catch (error) {
        expect(error.code).toMatch(/^MQ_(?:NOT_IMPLEMENTED|PRECONDITION_FAILED)$/)
        return
      }
      expect(translatePcre(translated)).toBe(translated)
    }),
    { seed: firstSeed, numRuns: 2_000 },
  )
})
