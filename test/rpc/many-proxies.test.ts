import { expect, it, onTestFinished, vi } from 'vitest'
import { openRegistry } from '../../src/registry/index.ts'
import { createRpcClient } from '../../src/rpc/index.ts'

it('a client warns once of proxies with ever new options, and not of equal ones', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  const registry = await openRegistry('static:other=127.0.0.1:1')
  const client = createRpcClient({ registry })
  onTestFinished(async () => {
    emitWarning.mockRestore()
    await client.close()
    await registry.close()
  })
  const warnings = () => emitWarning.mock.calls.filter(([text]) => /1000 proxies.*stock/.test(String(text)))
  const create = (value) => client.service('stock', { fallback: { type: 'value', value } })

  for (let count = 0; count < 1_010; count++) create(0)
  expect(warnings()).toHaveLength(0)

  for (let count = 0; count < 1_010; count++) create(count)
  expect(warnings()).toHaveLength(1)
})
