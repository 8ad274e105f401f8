import { createProjectSync, ts } from '@ts-morph/bootstrap'

export { ts }

/** Reads declaration files and their imports with TypeScript 5, because TypeScript 7 has no stable JavaScript API. */
export function readDeclarations(files) {
  const options = {
    strict: true,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    types: [],
  }
  return createProjectSync({ compilerOptions: options }).createProgram({ rootNames: files, options })
}
