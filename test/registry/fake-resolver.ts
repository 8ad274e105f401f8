import dns from 'node:dns'
import { isIP } from 'node:net'
import { onTestFinished, vi } from 'vitest'

/**
 * Replaces the resolver until the test ends, so that no query leaves the machine. `records` maps each name to its addresses,
 * or to a promise of them, and may be changed. Returns the growing list of the names that were looked up.
 */
export function fakeResolver(records) {
  const lookups = []
  const resolve = async (name) => {
    if (!isIP(name)) lookups.push(name)
    const addresses = isIP(name) ? [name] : await records[name]
    if (!addresses) throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' })
    return addresses.map((address) => ({ address, family: isIP(address) }))
  }
  const promised = vi.spyOn(dns.promises, 'lookup').mockImplementation(resolve)
  const plain = vi.spyOn(dns, 'lookup').mockImplementation((name, options, done = options) => {
    resolve(name).then(
      (all) => (options?.all ? done(null, all) : done(null, all[0].address, all[0].family)),
      done,
    )
  })
  onTestFinished(() => {
    promised.mockRestore()
    plain.mockRestore()
  })
  return lookups
}
