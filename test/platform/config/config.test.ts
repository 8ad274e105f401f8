import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseRuleFile } from '../../../src/governance/internal.ts'
import { parseDuration, parseJsonText, parseSize } from '../../../src/platform/config/index.ts'

describe('JSON as people write it', () => {
  const text = '\ufeff// 端口\r\n{ "url": "a://b/*c*/", /* x */ "list": [1, null, true,], }'

  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-16LE', Buffer.from(text, 'utf16le')],
    ['UTF-16BE', Buffer.from(text, 'utf16le').swap16()],
  ])('has comments, trailing commas and a byte order mark in %s', async (_, bytes) => {
    expect(await parseJsonText(bytes)).toEqual({ url: 'a://b/*c*/', list: [1, null, true] })
  })

  it.each([
    ['{"a": 1,\n "a": 2}', 'line 2, column 2: the key "a" occurs twice'],
    ['{"password": hunter2}', /^line 1, column 14: unexpected text(?!.*hunter2)/],
    ['{"a": "\xb6\xa9"}', 'not valid UTF-8'],
    ['/* a\r\n b */ {\r\n"a": [1,', 'line 3, column 9: the file ends too early'],
    ['{"a": "b\\c"}', 'line 1, column 7: unexpected text'],
    [' ', 'empty'],
    ['['.repeat(100_000), 'nested too deeply'],
  ])('is refused with its cause (%#)', async (source, cause) => {
    await expect(parseJsonText(Buffer.from(source, 'latin1'))).rejects.toThrow(cause)
  })

  it('may repeat a key with the same value', async () => {
    expect(await parseJsonText(Buffer.from('{"a": {"b": 1, "c": 2}, "a": {"c": 2, "b": 1.0}}'))).toEqual({
      a: { b: 1, c: 2 },
    })
  })

  it('has __proto__ as an ordinary key', async () => {
    const value = await parseJsonText(Buffer.from('{"__proto__": {"isAdmin": true}}'))
    expect([Object.keys(value), value.isAdmin]).toEqual([['__proto__'], undefined])
  })

  it('has the value that JSON.parse gives', async () => {
    const same = fc.asyncProperty(fc.json(), async (json) => {
      expect(await parseJsonText(Buffer.from(json))).toEqual(JSON.parse(json))
    })
    await fc.assert(same, { seed: 1, numRuns: 200 })
  })
})

describe('quantities', () => {
  it('have units', () => {
    expect(['2000', '2s', '2 s', '1.5min'].map((text) => parseDuration(text, 0, 1e6))).toEqual([
      2e3, 2e3, 2e3, 9e4,
    ])
    const sizes = ['1024', '1 GiB', '512Mi', '2GB'].map((text) => parseSize(text, 1))
    expect(sizes).toEqual([1024, 2 ** 30, 2 ** 29, 2e9])
  })

  it.each(['1G', '1gb', '1,000', '1,5 GiB'])('refuse the ambiguous size %s', (text) => {
    expect(() => parseSize(text, 1)).toThrow('ambiguous')
  })

  it('are integers in their range, or are refused', () => {
    const units = fc.constantFrom('', 's', ' min', 'GiB', 'constructor', 'e3', '.5', '-')
    const bounded = fc.property(fc.oneof(fc.nat(), fc.double(), fc.string()), units, (number, unit) => {
      for (const parse of [
        (text: string) => parseSize(text, 1),
        (text: string) => parseDuration(text, 1, 1e9),
      ]) {
        let value = 1
        try {
          value = parse(`${number}${unit}`)
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError)
        }
        expect(Number.isSafeInteger(value) && value >= 1).toBe(true)
      }
    })
    fc.assert(bounded, { seed: 1, numRuns: 500 })
  })
})

describe('a rules file', () => {
  const parse = (text: string) => parseRuleFile('rules.json', Buffer.from(text))

  it('has durations with units, except in mocked values', async () => {
    const mock = { type: 'value', value: { waitMs: '2s' } }
    const rules = await parse(`{"rules": [{"timeoutMs": "2s", "mock": ${JSON.stringify(mock)}},]} // end`)
    expect(rules).toEqual({ rules: [{ timeoutMs: 2000, mock }] })
  })

  it('is refused with file, key and cause', async () => {
    await expect(parse('{"rules": [{"timeoutMs": "1,5s"}]}')).rejects.toThrow(
      'rules[0].timeoutMs in rules.json is "1,5s". A comma is ambiguous',
    )
  })
})
