import { inspect } from 'node:util'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { hideSecrets } from '../../../src/platform/base/index.ts'
import { shortText, shownValue } from '../../../src/tools/inspect/values.ts'
import { firstSeed } from '../../effort.ts'

const SECRET = 'hunter2'
const RUNS = { seed: firstSeed, numRuns: 300 }
const FORMS = [
  (secret) => JSON.stringify({ password: { old: secret, new: [1, { text: secret }] } }, null, 2),
  (secret) => JSON.stringify({ config: JSON.stringify({ token: [{ a: secret }, secret] }) }),
  (secret) => inspect({ secret: new Map([['a', { b: secret }]]) }),
  (secret) => `<password kind="a"><old>${secret}</old><new>${secret}</new></password>`,
  (secret) => `\ndb:\n  password:\n    old: ${JSON.stringify(secret)}\n    new: ${JSON.stringify(secret)}\n`,
  (secret) => JSON.stringify({ Authorization: [secret, secret] }),
  (secret) => `{ token: '${JSON.stringify(secret).slice(1, -1)}' }`,
  (secret) => `<db><password>${secret}</password><apiKey><![CDATA[<${secret}]]></apiKey></db>`,
  (secret) => `\nauth:\n  - api-key:   ${secret.replaceAll('\n', ' ')}\n`,
  (secret) => `\ndb.password   = ${secret.replaceAll('\n', ' ')}\n`,
  (secret) => JSON.stringify({ dbPassword: secret }),
  (secret) =>
    JSON.stringify({ password_confirmation: secret, 'Passphrase of key': secret, tokens: [secret] }),
  (secret) => inspect({ passwordHash: `${encodeURIComponent(secret)}` }),
  (secret) => `<password2>${secret}</password2>`,
  (secret) => `\nSECRET_KEY_BASE=${secret.replaceAll('\n', ' ')}\n`,
  (secret) => `${new URLSearchParams({ 'user[password_confirmation]': secret })}`,
  (secret) => JSON.stringify({ config: JSON.stringify({ api_key: secret }) }),
  (secret) => `spring.datasource.password=${encodeURIComponent(secret)}`,
  (secret) => `amqp://me:${encodeURIComponent(secret)}@rabbit/shop`,
  (secret) =>
    encodeURIComponent(`dubbo://10.0.0.1/a?${new URLSearchParams({ token: secret })}&side=provider`),
]

it('no part of a secret is shown, wherever the cut falls', () => {
  const secrets = fc.string({
    unit: fc.constantFrom('"', '\\', ' ', '&', '/', '@', '\n', '键', '你', 'a'),
    maxLength: 8,
  })
  const check = (form, noise, length) => {
    const text = `${'.'.repeat(length)} ${form(`${SECRET}${noise}${SECRET}`)} ${'.'.repeat(length % 2 ? 0 : 2_000)}`
    for (const shown of [shortText(text), shownValue(text, 1_000).text, hideSecrets(text)])
      expect(shown).not.toMatch(/hu|r2/)
  }
  fc.assert(
    fc.property(fc.constantFrom(...FORMS), secrets, fc.integer({ min: 850, max: 1_600 }), check),
    RUNS,
  )
})

it('any bytes are shown within the limit, and whole unless the value says otherwise', () => {
  const values = fc.oneof(
    fc.uint8Array({ maxLength: 60 }),
    fc.string({ unit: 'grapheme' }).map((text) => Buffer.from(text)),
  )
  const check = (data) => {
    const { text, encoding, bytes, isCut, hasHidden } = shownValue(data, 20)
    expect([bytes, isCut]).toEqual([data.length, data.length > 20])
    const shown = Buffer.from(text, encoding)
    if (!hasHidden)
      expect(shown).toEqual(Buffer.from(isCut ? data.subarray(0, Math.min(20, shown.length)) : data))
  }
  fc.assert(fc.property(values, check), RUNS)
})

it('leaves ordinary text alone, hides secrets in binary data, and says that a text is cut', () => {
  for (const text of [
    'Unexpected token: <',
    'http://host:8080/a@b',
    '{"password":""}',
    'TokenExpiredError: jwt expired',
  ])
    expect(hideSecrets(text)).toBe(text)
  expect(shownValue(Buffer.from('\xffpwd=a', 'latin1'))).toMatchObject({
    text: 'ff7077643d2a2a2a',
    hasHidden: true,
  })
  expect(shownValue('a secret=你 好').text).toBe('a secret=*** 好')
  expect(shortText('a'.repeat(5_000))).toBe(`${'a'.repeat(1_000)}… (5000 characters)`)
})

it('hides a line of YAML whose name only contains the word', () => {
  expect(shownValue('env:\n  SECRET_KEY_BASE: a b\n  user: ann').text).toBe(
    'env:\n  SECRET_KEY_BASE: ***\n  user: ann',
  )
})

it('hides exactly the object or array under the name of a secret, whatever its strings contain', () => {
  const text = fc.string({ unit: fc.constantFrom(...'"\'\\{}[]a`') })
  const values = fc.array(fc.oneof(text, fc.dictionary(text, fc.array(text))), { minLength: 1 })
  const check = (password, levels) => {
    const nested = (json, left) => (left === 0 ? json : nested(JSON.stringify(json), left - 1))
    expect(hideSecrets(nested(JSON.stringify({ password, user: 'ann' }), levels))).toBe(
      nested('{"password":[***],"user":"ann"}', levels),
    )
  }
  fc.assert(fc.property(values, fc.nat(2), check), RUNS)
  expect(hideSecrets('db:\n  password:\n    new: a\n  user: ann')).toBe('db:\n  password:***\n  user: ann')
})
