import { invalidOption, isFenbuError } from '../platform/base/index.ts'
import { type CallOptions, isValidPath, type OperationMethods } from '../protocols/zookeeper/index.ts'

const NO_DATA = new Uint8Array(0)
/** Attempts at creating the parents, which other clients may delete before the child exists. */
const ROUNDS_MAX = 5

type Creator = Pick<OperationMethods, 'create' | 'exists'>

/** Implementation of `CoordinationClient.ensure`. `options` returns the remaining time before each operation. */
export async function ensureNode(
  client: Creator,
  path: string,
  data: Uint8Array = NO_DATA,
  options: () => CallOptions,
): Promise<boolean> {
  // Validated first, so that an invalid path leaves no parents behind.
  if (!isValidPath(path)) throw invalidOption('ensure', 'path', path, 'a path such as /orders/1')
  for (let round = 1; ; round++) {
    try {
      if (round > 1)
        for (const parent of parentsOf(path)) await createUnlessThere(client, parent, NO_DATA, options())
      return await createUnlessThere(client, path, data, options())
    } catch (error) {
      if (!isFenbuError(error, 'COORDINATION_NO_NODE') || round > ROUNDS_MAX) throw error
    }
  }
}

/** The ancestors from the top: `/a` and `/a/b` for `/a/b/c`. */
function parentsOf(path: string): readonly string[] {
  const names = path.split('/').slice(1, -1)
  return names.map((_, depth) => `/${names.slice(0, depth + 1).join('/')}`)
}

async function createUnlessThere(
  client: Creator,
  path: string,
  data: Uint8Array,
  options: CallOptions,
): Promise<boolean> {
  try {
    await client.create(path, data, options)
    return true
  } catch (error) {
    if (isFenbuError(error, 'COORDINATION_NODE_EXISTS')) return false
    // The server checks the parent's ACL first, and a user's own subtree is often below nodes that it may not change.
    if (isFenbuError(error, 'COORDINATION_NO_AUTH') && (await client.exists(path, options))) return false
    throw error
  }
}
