import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'

test("the guide's programs compile against the types of express-session, @fastify/session and Hono", async () => {
  await thirdPartyPackage('fastify-session-11.2')
  // Inside the repository, so that `fenbu` resolves to the package as its users import it.
  mkdirSync('.fenbu', { recursive: true })
  const folder = mkdtempSync('.fenbu/session-guide-')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  symlinkSync(resolve('test/interop/node_modules'), `${folder}/node_modules`)
  const programs = codeBlocks('docs/guide/session.md').filter(({ language }) => language === 'typescript')
  expect(programs).toHaveLength(4)
  for (const [at, { code }] of programs.entries()) writeFileSync(`${folder}/block-${at}.mts`, code)
  const { code } = programs.find(({ code }) => code.includes("'@fastify/session'"))
  writeFileSync(`${folder}/fastify-11.2.mts`, code.replace('@fastify/session', 'fastify-session-11.2'))
  const compilerOptions = {
    target: 'es2023',
    module: 'nodenext',
    strict: true,
    types: ['node'],
    noEmit: true,
    skipLibCheck: true,
  }
  writeFileSync(`${folder}/tsconfig.json`, JSON.stringify({ compilerOptions, include: ['*.mts'] }))
  const { stdout, status } = spawnSync('node_modules/.bin/tsc', ['-p', folder], { encoding: 'utf8' })
  expect({ stdout, status }).toEqual({ stdout: '', status: 0 })
})
