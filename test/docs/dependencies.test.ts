import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

interface Manifest {
  readonly name: string
  readonly dependencies?: object
  readonly devDependencies?: object
  readonly peerDependencies?: object
}

const examples = readdirSync('examples')
  .map((name) => `examples/${name}`)
  .filter((folder) => !existsSync(`${folder}/pom.xml`))

it.each(['.', 'bench', 'test/interop', 'scripts/docs', 'web/site', ...examples])(
  'docs/internals/dependencies.md lists each package that %s needs',
  (folder) => {
    const page = readFileSync('docs/internals/dependencies.md', 'utf8')
    const manifest = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8')) as Manifest
    const { dependencies, devDependencies, peerDependencies } = manifest
    const needed = Object.keys({ ...dependencies, ...devDependencies, ...peerDependencies })
    expect(needed.filter((name) => name !== 'fenbu' && !page.includes(`\`${name}\``))).toEqual([])
  },
)
