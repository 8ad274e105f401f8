import { scryptSync } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import {
  hashPassword,
  PasswordVerifier,
  WAITING_LOGINS_MAX,
} from '../../../src/platform/host/password-hashes.ts'

const unpadded = (bytes) => bytes.toString('base64').replaceAll('=', '')

/** A hash with the lowest cost. */
function cheapHash(password) {
  const salt = Buffer.alloc(16, password)
  return `$scrypt$ln=10,r=8,p=1$${unpadded(salt)}$${unpadded(scryptSync(password, salt, 32, { N: 1024 }))}`
}

describe('a password verifier', () => {
  it('accepts only the right password, before and after it has matched', async () => {
    const [verifier, hash] = [new PasswordVerifier(), await hashPassword('密码')]
    const results = []
    for (const password of ['密码\0', 'other', '密码', 'other', '', '密码'])
      results.push(await verifier.verify(password, hash, 'a:1'))
    expect(results).toEqual([false, false, true, false, false, true])
    expect(await verifier.verify('密码', cheapHash('other'), 'a:1')).toBe(false)
  })

  it('bounds the waiting logins of one address, and lets neither other addresses nor known users wait for them', async () => {
    const verifier = new PasswordVerifier()
    const [first, second, known] = ['first', 'second', 'known'].map(cheapHash)
    await verifier.verify('known', known, 'a:1')
    let answered = 0
    const wrong = Array.from({ length: WAITING_LOGINS_MAX }, (_, port) =>
      verifier.verify('wrong', first, `a:${port}`).finally(() => answered++),
    )
    expect(await verifier.verify('first', first, 'a:1')).toBe(false)
    expect(await verifier.verify('known', known, 'a:1')).toBe(true)
    expect(await verifier.verify('second', second, 'b:1')).toBe(true)
    expect(answered).toBeLessThanOrEqual(2)
    expect(await Promise.all(wrong)).not.toContain(true)
    expect(await verifier.verify('first', first, 'a:1')).toBe(true)
  })
})
