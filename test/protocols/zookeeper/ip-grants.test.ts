import fc from 'fast-check'
import { expect, it } from 'vitest'
import { IpGrants } from '../../../src/protocols/zookeeper/tree/ip-grants.ts'

/** Of few different bytes, so that networks meet, touch and lie within each other. */
const address = fc
  .tuple(fc.constantFrom(4, 16), fc.array(fc.constantFrom(0, 1, 128, 255), { minLength: 3, maxLength: 3 }))
  .map(([length, [first, rest, last]]) => Uint8Array.of(first!, ...new Array(length - 2).fill(rest), last!))
const network = address.chain((bytes) =>
  fc.record({ address: fc.constant(bytes), bits: fc.integer({ min: 0, max: bytes.length * 8 }) }),
)
const grant = fc.record({ network, permissions: fc.constantFrom(0, 1, 2, 4, 8, 16) })

const bitsOf = (bytes: Uint8Array, count: number): string =>
  Array.from(bytes, (byte) => byte.toString(2).padStart(8, '0'))
    .join('')
    .slice(0, count)

it('an address has the permissions of all networks of its family that contain it', () => {
  const lists = fc.array(grant, { maxLength: 30, size: 'max' })
  fc.assert(
    fc.property(lists, fc.array(address, { minLength: 20 }), (grants, callers) => {
      const table = new IpGrants(grants)
      for (const caller of callers) {
        const allowed = grants
          .filter(({ network }) => network.address.length === caller.length)
          .filter(({ network }) => bitsOf(network.address, network.bits) === bitsOf(caller, network.bits))
          .reduce((sum, { permissions }) => sum | permissions, 0)
        expect(table.of(caller)).toBe(allowed)
      }
    }),
    { numRuns: 300 },
  )
})
