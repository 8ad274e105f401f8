import { rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/coordination/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { programFolder } from '../built-package.ts'
import { codeBlocks } from './markdown.ts'

it('the election in the guide fails for a waiting candidate whose node is deleted', async () => {
  const { code } = codeBlocks('docs/guide/coordination.md').find((block) => block.code.includes(' lead('))!
  const folder = programFolder('election')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = resolve(folder, 'lead.ts')
  writeFileSync(file, `export ${/^async function lead.*?^}/ms.exec(code)![0]}`)
  const { lead } = await import(file)

  const server = await startServer({ only: ['coordination'] })
  onTestFinished(() => server.close())
  const tree = connect(server.url)
  onTestFinished(() => tree.close())
  await lead(tree, '/leader')
  const second = lead(tree, '/leader').catch((error: unknown) => error)
  const places = async () => (await tree.children('/leader')).children.toSorted().toReversed()
  await expect.poll(places).toHaveLength(2)
  // Delete the waiting candidate's node first, as the expiry of its session would.
  for (const name of await places()) await tree.delete(`/leader/${name}`)
  expect(await second).toBeInstanceOf(Error)
})
