import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { EXIT, fenbu } from './command-line.ts'

it("reads the DAL's configuration with comments and a byte order mark, and quotes none of it in an error", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-dal-config-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'shards.json')
  const sources = JSON.stringify({ ds0: `sqlite:${folder}/0.db`, ds1: `sqlite:${folder}/1.db` })
  const explain = () => fenbu('dal', 'explain', '--config', file, `db.selectNoFrom(sql.lit(1).as('one'))`)
  await writeFile(
    file,
    `\ufeff// Two shards.\r\n{ "sources": ${sources}, "tables": { "orders": { "key": "id" } }, }`,
  )
  expect(await explain()).toMatchObject({
    exitCode: EXIT.OK,
    stdout: expect.stringContaining('ds0'),
  })
  await writeFile(file, '{ "sources": hunter2 }')
  const { exitCode, stderr } = await explain()
  expect([exitCode, stderr]).toEqual([EXIT.USAGE, expect.stringContaining('line 1')])
  expect(stderr).not.toContain('hunter2')
})
