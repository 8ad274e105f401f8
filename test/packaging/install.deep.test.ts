import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { DEMO, expectDemoSucceeded, installedFiles, installInEmptyProject, run } from './empty-project.ts'

/** A Node that brings SQLite. */
const RECENT_NODE = `node-${process.platform}-${process.arch}@22.16.0`

// Installs the last commit, not the working tree.
describe('an installation as users do it', () => {
  let parent: string
  let wasBuiltByNpmCi: boolean
  const projects: Record<string, string> = {}

  beforeAll(() => {
    parent = mkdtempSync(join(tmpdir(), 'fenbu-install-'))
    const clone = join(parent, 'clone')
    run('git', ['clone', '--quiet', '.', clone])
    projects['a git URL'] = installInEmptyProject(parent, `git+file://${clone}`)
    run('npm', ['ci', '--prefer-offline'], clone)
    wasBuiltByNpmCi = existsSync(join(clone, 'dist'))
    const tarball = run('npm', ['pack', '--silent'], clone).trim()
    projects['the tarball'] = installInEmptyProject(parent, join(clone, tarball))
    run('npm', ['install', '--prefix', join(parent, 'node'), '--prefer-offline', `recent@npm:${RECENT_NODE}`])
  }, 900_000)

  afterAll(() => rmSync(parent, { recursive: true, force: true }))

  it('compiles nothing during npm ci in a clone', () => {
    expect(wasBuiltByNpmCi).toBe(false)
  })

  it('gives the same files from a git URL as from the tarball', () => {
    expect(installedFiles(projects['a git URL']!)).toEqual(installedFiles(projects['the tarball']!))
  })

  describe.each(['the tarball', 'a git URL'])('from %s', (source) => {
    it('records no install script', () => {
      expect(readFileSync(join(projects[source]!, 'package-lock.json'), 'utf8')).not.toContain(
        'hasInstallScript',
      )
    })

    it('runs the first program of the README', () => {
      const project = projects[source]!
      writeFileSync(
        join(project, 'first.ts'),
        codeBlocks('README.md').find(({ language }) => language === 'ts')!.code,
      )
      run(
        resolve('node_modules/.bin/tsc'),
        ['--module', 'nodenext', '--target', 'es2022', 'first.ts'],
        project,
      )
      expect(run('node', ['first.js'], project)).not.toBe('')
    })

    it('runs the demo with no other package on Node 22.16', () => {
      const node = join(parent, 'node/node_modules/recent/bin/node')
      expectDemoSucceeded(
        run(node, ['node_modules/.bin/fenbu', 'demo', '--orders', '30', '--exit'], projects[source]),
      )
    })

    it('runs the demo on this Node after npm i libsql', () => {
      run('npm', ['install', '--prefer-offline', 'libsql'], projects[source])
      expectDemoSucceeded(run('npx', DEMO, projects[source]))
    })
  })
})
