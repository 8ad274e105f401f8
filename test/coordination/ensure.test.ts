import { expect, it } from 'vitest'
import { ensureNode } from '../../src/coordination/ensure.ts'
import { coordinationError } from '../../src/protocols/zookeeper/index.ts'

/** A tree in which `/a` is deleted just before `/a/b` is created, the first `times` times. */
function disturbed(times: number) {
  const asked: string[] = []
  const nodes = new Set<string>()
  let left = times
  const create = async (path: string): Promise<never> => {
    asked.push(path)
    if (path === '/a/b' && left-- > 0) nodes.clear()
    const above = path.slice(0, path.lastIndexOf('/'))
    if (above !== '' && !nodes.has(above)) throw coordinationError('COORDINATION_NO_NODE', path)
    if (nodes.has(path)) throw coordinationError('COORDINATION_NODE_EXISTS', path)
    nodes.add(path)
    return undefined as never
  }
  return { client: { create }, asked, nodes }
}

it('ensure creates parents again that are deleted before their child is there', async () => {
  const { client, asked, nodes } = disturbed(2)
  expect(await ensureNode(client, '/a/b', undefined, () => ({}))).toBe(true)
  expect([...nodes]).toEqual(['/a', '/a/b'])
  expect(asked).toEqual(['/a/b', '/a', '/a/b', '/a', '/a/b'])
})

it('ensure gives up after a few times, with the reason', async () => {
  const { client, asked } = disturbed(Number.POSITIVE_INFINITY)
  await expect(ensureNode(client, '/a/b', undefined, () => ({}))).rejects.toMatchObject({
    code: 'COORDINATION_NO_NODE',
  })
  expect(asked).toHaveLength(11)
})
