import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { codeBlocks } from './markdown.ts'

it('the program of the message guide drains a backlog of a million messages', async () => {
  const blocks = codeBlocks('docs/guide/mq-backlogs.md')
  const { code } = blocks.find((block) => block.code.includes('env.MESSAGES'))!
  const env = { ...process.env, MESSAGES: process.env['FENBU_MESSAGES'] ?? '1000000' }
  const ended = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', code], { env })
  expect(ended).toEqual({ stdout: 'drained\n', stderr: '' })
}, 900_000)
