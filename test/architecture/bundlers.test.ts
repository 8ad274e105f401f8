import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'

// test/packaging/nextjs.deep.test.ts runs the bundler itself.
it('no module has a URL relative to import.meta.url, which Next.js would try to bundle as an asset', () => {
  const codeOf = (path) => readFileSync(path, 'utf8').replace(/^ *\/\/.*/gm, '')
  const sources = globSync('src/', (path) => path.endsWith('.ts'))
  expect(sources.filter((path) => /,\s*import\.meta\.url,?\s*\)/.test(codeOf(path)))).toEqual([])
})
