import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { BUNDLED_MARK, SAVED_SUFFIX } from '../../scripts/replaced-modules.js'

it('a build silently removes what was compiled from a source that is gone, whatever kind of file it is', () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-stale-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [dist, src] = [join(folder, 'dist'), join(folder, 'src')]
  const made = ['.d.ts', '.d.ts.map', '.js', '.js.map']
  for (const path of [
    join(src, 'a/kept.ts'),
    join(dist, '.node.tsbuildinfo'),
    join(dist, 'stray.txt'),
    ...made.flatMap((ending) => [join(dist, `a/kept${ending}`), join(dist, `a/gone${ending}`)]),
  ]) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, '')
  }
  const result = spawnSync(process.execPath, ['scripts/remove-stale.js', dist, src], { encoding: 'utf8' })
  expect(result).toMatchObject({ status: 0, stdout: '', stderr: '' })
  expect(readdirSync(dist).sort()).toEqual(['.node.tsbuildinfo', 'a'])
  expect(readdirSync(join(dist, 'a')).sort()).toEqual(made.map((ending) => `kept${ending}`))
})

it('a build has every file that the imports of package.json name, which a linked clone needs', () => {
  const { imports } = JSON.parse(readFileSync('package.json', 'utf8'))
  const targets = Object.values(imports).flatMap((conditions) => Object.values(conditions))
  expect(targets.filter((path) => !existsSync(path))).toEqual([])
})

it('a build puts back the modules that an interrupted pack has replaced, but keeps one that was compiled since', () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-stale-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [dist, src] = [join(folder, 'dist'), join(folder, 'src')]
  for (const directory of [dist, src]) mkdirSync(directory)
  const modules = { replaced: `bundle\n${BUNDLED_MARK}`, recompiled: 'newer' }
  for (const [name, code] of Object.entries(modules)) {
    writeFileSync(join(src, `${name}.ts`), '')
    writeFileSync(join(dist, `${name}.js`), code)
    writeFileSync(join(dist, `${name}.js${SAVED_SUFFIX}`), 'saved')
  }

  expect(spawnSync(process.execPath, ['scripts/remove-stale.js', dist, src]).status).toBe(0)
  const left = readdirSync(dist).map((name) => [name, readFileSync(join(dist, name), 'utf8')])
  expect(Object.fromEntries(left)).toEqual({ 'replaced.js': 'saved', 'recompiled.js': 'newer' })
})
