import fc from 'fast-check'
import { expect, it } from 'vitest'
import { mysqlGrants } from '../../../src/sql/connection/index.ts'
import { firstSeed } from '../../effort.ts'

const grantsOf = (...lines) => mysqlGrants(async () => lines.map((line) => ({ 'Grants for shop@%': line })))

it('reads the privileges, the database and the table of every grant', () => {
  const name = fc.option(fc.stringMatching(/^[\w%. -]{1,12}$/), { nil: undefined })
  const privileges = fc.subarray(['SELECT', 'ALL PRIVILEGES', 'READ_ONLY ADMIN', 'SUPER'], { minLength: 1 })
  const grants = fc
    .record({ privileges, database: name, table: name })
    .filter(({ database, table }) => database !== undefined || table === undefined)

  return fc.assert(
    fc.asyncProperty(
      grants,
      fc.constantFrom(',', ', '),
      fc.constantFrom('`', '"'),
      async (grant, comma, quote) => {
        const target = [grant.database, grant.table]
          .map((each) => (each ? quote + each + quote : '*'))
          .join('.')
        expect(await grantsOf(`GRANT ${grant.privileges.join(comma)} ON ${target} TO shop`)).toEqual([grant])
      },
    ),
    { seed: firstSeed },
  )
})

it('skips the grants of roles, proxies and routines', async () => {
  const lines = [
    'GRANT `reader`@`%` TO `shop`@`%`',
    'GRANT PROXY ON ``@`` TO `root`@`localhost`',
    'GRANT EXECUTE ON PROCEDURE `shop`.`pay` TO `shop`@`%`',
  ]
  expect(await grantsOf(...lines)).toEqual([])
})
