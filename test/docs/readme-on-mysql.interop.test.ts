// test/packaging runs the same program on `embedded:`, against the installed package.

import { spawnSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { programFolder } from '../built-package.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { codeBlocks } from './markdown.ts'
import { runPrograms } from './run-programs.ts'

it("the README's program of RPC runs with only its URL changed to MySQL", async () => {
  const { url } = await sharedMariaDb()
  const { code } = codeBlocks('README.md').find(({ language }) => language === 'ts')
  const changed = code.replace("'embedded:'", `'${url.replace(/^mariadb:/, 'mysql:')}?ssl-mode=PREFERRED'`)
  expect(changed).toContain("connect('mysql://")

  const folder = programFolder('readme-on-mysql')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(`${folder}/example.mts`, changed)
  const flags = ['--ignoreConfig', '--module', 'nodenext', '--types', 'node', '--skipLibCheck']
  const compiled = spawnSync('node_modules/.bin/tsc', [...flags, `${folder}/example.mts`], {
    encoding: 'utf8',
  })
  expect(compiled.stdout).toBe('')

  expect(runPrograms(['example.mjs'], folder)).toEqual([
    { stdout: expect.stringMatching(/^\{ id: '\d+', item: 'HHKB键盘' \}\n$/), stderr: '' },
  ])
})
