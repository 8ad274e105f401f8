// Finds the files on which the result of an area depends.
import { posix } from 'node:path'

const CODE = /\.[cm]?[jt]sx?$/
const COMMENT_LINE = /^\s*(?:\/\/|\/?\*).*$/gm
/** The product loads code only by an import or as the entry module of a thread. */
const IMPORT = /\b(?:from |import |import\(\s*|startThread\(\s*)'([^']+)'/g
/** A test also starts programs and reads pages and fixtures, so each string that could be a path counts, up to a `${`. */
const PATH = /['"`]([\w./-]*\w[\w./-]*)(?=['"`]|\$\{)/g

/**
 * The files at or below the `roots`, and all files that those import or name by a path, directly or not. A compiled file
 * stands for its source, and an entry point of the package for its module. A path that a test computes is not found, so
 * it must be among the roots.
 *
 * `files` maps each path of the working tree to its content. The result is a function, so that areas share the parsing.
 */
export function inputFinder(files) {
  const filesAt = indexByDirectory(files.keys())
  const { exports = {} } = JSON.parse(files.get('package.json') ?? '{}')
  const references = new Map()

  function resolve(name, directory) {
    const entryPoint = /^fenbu(\/|$)/.test(name) && exports[name.replace('fenbu', '.')]?.['fenbu-src']
    if (entryPoint) return [posix.normalize(entryPoint)]

    // A single word, such as 'test', is data far more often than it is a directory.
    if (!/[./]/.test(name)) return []
    const candidates = [posix.join(directory, name), posix.join('.', name), `src/${name}.ts`]
    return candidates
      .map((path) => path.replace(/\/$/, ''))
      .filter((path) => path !== '.')
      .flatMap((path) => filesAt.get(path) ?? filesAt.get(sourceOf(path)) ?? [])
  }

  function referencesOf(path) {
    if (!references.has(path)) {
      const code = CODE.test(path) ? String(files.get(path)).replace(COMMENT_LINE, '') : ''
      const names = [...code.matchAll(/^(src|sim)\//.test(path) ? IMPORT : PATH)]
      references.set(
        path,
        names.flatMap(([, name]) => resolve(name, posix.dirname(path))),
      )
    }
    return references.get(path)
  }

  return (roots) => {
    const inputs = new Set(roots.flatMap((root) => filesAt.get(root) ?? []))
    // The loop also visits the files that it adds.
    for (const path of inputs) for (const reference of referencesOf(path)) inputs.add(reference)
    return [...inputs]
  }
}

/** Maps each file to itself, and each directory, including `.`, to the files below it. */
function indexByDirectory(paths) {
  const index = new Map([['.', [...paths]]])
  for (const path of index.get('.'))
    for (let ancestor = path; ancestor !== '.'; ancestor = posix.dirname(ancestor)) {
      if (!index.has(ancestor)) index.set(ancestor, [])
      index.get(ancestor).push(path)
    }
  return index
}

function sourceOf(path) {
  return path
    .replace(/^build\//, '')
    .replace(/(^|\/)dist(?=\/|$)/, '$1src')
    .replace(/\.js$/, '.ts')
}
