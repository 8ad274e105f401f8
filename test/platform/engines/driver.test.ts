import { expect, it } from 'vitest'
import { driverFailure } from '../../../src/platform/engines/driver.ts'

it('explains a CommonJS driver that an ESM bundle cannot load', () => {
  const cause = new Error('Dynamic require of "events" is not supported')
  expect(driverFailure(cause, 'postgres', 'pg')).toMatchObject({
    code: 'ENGINE_DRIVER_MISSING',
    message: expect.stringContaining('--external:pg'),
  })
})
