import { existsSync } from 'node:fs'
import { copyFile, mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { labFile, labPaths } from '../../platform/installation/index.ts'
import { cliError } from './errors.ts'

/** Copies the lab into a directory, where it may replace an earlier copy. Returns the number of files. */
export async function writeLabFiles(directory: string): Promise<number> {
  if (directory === '') throw cliError('CLI_ARGUMENT_INVALID', '--out is empty. Name a directory.')

  const hasOtherPage =
    existsSync(join(directory, 'index.html')) && !existsSync(join(directory, 'web/lab/page'))
  if (hasOtherPage)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--out ${directory} has an index.html that is not the lab's. Name a new directory, such as ${join(directory, 'lab')}.`,
    )

  const paths = labPaths()
  try {
    for (const path of paths) {
      const target = join(directory, path === '/' ? 'index.html' : path)
      await mkdir(dirname(target), { recursive: true })
      await copyFile(labFile(path)!, target)
    }
  } catch (error) {
    const reason = (error as Error).message
    throw cliError('CLI_OUTPUT_FAILED', `cannot write the lab to ${directory}: ${reason}`, { cause: error })
  }
  return paths.length
}
