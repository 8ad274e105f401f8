import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { cloneWorkingTree, env, expectDemoSucceeded, run } from './empty-project.ts'
import { PageCommands } from './page-commands.ts'

const TOOLS = [`node-${process.platform}-${process.arch}@26.15.1`, 'npm@12.2.3']

// npm 12 does not run on the Node of the gate. By default it refuses git URLs and blocks install scripts.
describe('the documented installs with npm 12 on Node 26', { timeout: 600_000 }, () => {
  const home = mkdtempSync(join(tmpdir(), 'fenbu-npm-'))
  const [clone, tools] = [join(home, 'fenbu'), join(home, 'tools')]
  const PATH = [join(tools, 'node_modules/.bin'), env.PATH].join(delimiter)
  const pages = ['README.md', 'docs/guide/install.md']
  const commands = new PageCommands(pages, clone, { PATH, npm_config_prefer_offline: 'true' })

  beforeAll(() => {
    cloneWorkingTree(clone)
    run('npm', ['install', '--prefix', tools, '--prefer-offline', ...TOOLS])
    expect(run('env', [`PATH=${PATH}`, 'sh', '-c', 'node -v; npm -v'])).toBe('v26.15.1\n12.2.3\n')
  })

  afterAll(() => rmSync(home, { recursive: true, force: true }))

  it.each(['git URL', 'tarball'])(
    'the example and the demo run after the install from the %s',
    async (source) => {
      const project = join(home, source)
      mkdirSync(project)
      writeFileSync(join(project, 'package.json'), '{}')
      if (source === 'tarball') await commands.run(/npm pack/, clone)
      else await commands.run(/allow-git/, project)
      await commands.run(source === 'tarball' ? /^npm i \S+\.tgz$/ : /^npm i git\+/, project)
      writeFileSync(
        join(project, 'example.mts'),
        codeBlocks('README.md').find(({ language }) => language === 'ts')!.code,
      )
      await commands.run(/^npm i -D typescript/, project)
      expect(await commands.run(/example\.mts/, project)).toContain("item: 'HHKB键盘'")
      expectDemoSucceeded(await commands.run(/^npx fenbu demo/, project))
    },
  )
})
