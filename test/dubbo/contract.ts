import { isDeepStrictEqual } from 'node:util'
import { expect, it } from 'vitest'
import { JavaException, javaClassOf } from '../../src/dubbo/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { GREETER, SAMPLE, SAMPLE_TEXT, USER } from './greeter.mjs'

export const CLASSIC = { group: 'classic', version: '1.0.0' }

/** Calls to the Java provider, real or recorded. */
export function itCallsJava(clientOf) {
  it('selects a group and a version', async () => {
    const hello = (options) => clientOf().service(GREETER, options).hello('键盘😀')
    expect(await hello({})).toBe('java greets 键盘😀')
    expect(await hello({ group: 'blue', version: '2.0' })).toBe('blue greets 键盘😀')
    expect(await hello({ group: 'blue', version: '*' })).toBe('blue greets 键盘😀')
    expect(await hello(CLASSIC)).toBe('classic greets 键盘😀')
    await expect(hello({ group: 'blue' })).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
  })

  for (const [protocol, options] of [
    ['tri', {}],
    ['dubbo', CLASSIC],
  ]) {
    const greeter = () => clientOf().service(GREETER, options)

    it(`${protocol}: maps every type in both directions`, async () => {
      const sample = await greeter().sample()
      expect(sample).toEqual(SAMPLE)
      expect(javaClassOf(sample)).toBe('demo.Sample')
      expect(await greeter().describe(SAMPLE)).toBe(SAMPLE_TEXT)
      expect(await greeter().add(2, 9007199254740993n)).toBe(9007199254740995n)
      expect(await greeter().twice('0.10')).toBe('0.20')
      expect(await greeter().rename([USER], { id: 2, name: 'Wang' })).toEqual([{ ...USER, name: 'Wang' }])
    })

    it(`${protocol}: calls an overload, and sends attachments`, async () => {
      expect(await greeter().repeat('ab', 2)).toBe('abab')
      const withTenant = greeter().with({ metadata: { tenantId: 't1' } })
      expect(await withTenant.attachment('tenantId')).toBe('t1')
      expect(await greeter().attachment('other')).toBeNull()
    })

    it(`${protocol}: rejects with a Java exception and its cause`, async () => {
      const error = await greeter()
        .fail('sold out')
        .catch((thrown) => thrown)
      expect(error).toBeInstanceOf(JavaException)
      expect(error).toMatchObject({
        message: 'java.lang.IllegalStateException: sold out',
        outcome: 'unknown',
        cause: { javaClass: 'java.lang.IllegalArgumentException' },
      })
    })

    it(`${protocol}: names the field that cannot be mapped`, async () => {
      const failure = (text) => ({
        code: 'DUBBO_TYPE_UNMAPPABLE',
        outcome: 'executed',
        message: expect.stringContaining(text),
      })
      await expect(greeter().unmappable('currency')).rejects.toMatchObject(
        failure('result.field is a java.util.Currency'),
      )
      await expect(greeter().unmappable('cycle')).rejects.toMatchObject(
        failure('result.field[0] is a cyclic'),
      )
    })

    it(`${protocol}: fails for a method that Java does not have`, async () => {
      await expect(greeter().missing('x')).rejects.toMatchObject({
        message: expect.stringContaining('missing'),
      })
    })
  }
}

/** The provider that Java calls. */
export function nodeGreeter(label) {
  return {
    hello: (name) => `${label} greets ${name}`,
    repeat: (name, times) => name.repeat(times),
    add: (left, right) => BigInt(left) + right,
    twice: (amount) => (2 * Number(amount)).toFixed(2),
    sample: () => SAMPLE,
    describe: (sample) => (isDeepStrictEqual(sample, SAMPLE) ? 'equal' : 'different'),
    rename: (users, model) => users.map((user) => ({ ...user, name: model.name })),
    attachment: (key) => currentCall().metadata[key],
    fail(message) {
      throw new JavaException('java.lang.IllegalStateException', message)
    },
  }
}

/** Commands of the Java peer, and its answers when it calls `nodeGreeter`. */
export const JAVA_CALLS = [
  ['hello node:2.0 键盘😀', 'node greets 键盘😀'],
  ['repeat node:2.0 ab', 'ababab'],
  ['add node:2.0 9007199254740993', '9007199254740995'],
  ['twice node:2.0 0.10', '0.20'],
  ['sample node:2.0', SAMPLE_TEXT],
  ['describe node:2.0', 'equal'],
  ['rename node:2.0 Wang', '1:Wang:ADMIN'],
  ['attachment node:2.0 t1', 't1'],
  ['fail node:2.0 sold-out', 'threw java.lang.IllegalStateException: sold-out'],
]
