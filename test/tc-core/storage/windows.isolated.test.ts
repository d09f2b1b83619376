// The folder of a store, with the rules of Windows imitated.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { homedir } from 'node:os'
import path from 'node:path'
import { mock } from 'node:test'
import test from 'ava'
import { storeOf } from '../../../plugin/config/options/values.ts'
import { storePattern } from '../../../tc-core/base/store-kinds.ts'
import { makePrivateDirectory } from '../../../tc-core/storage/common/directory.ts'

test.serial('the root of a drive is never created, because Windows refuses that', (t) => {
  const mkdir = mock.method(fs, 'mkdirSync', () => {})
  syncBuiltinESMExports()
  t.teardown(() => mkdir.mock.restore() ?? syncBuiltinESMExports())
  for (const folder of ['/seata-data', '/']) makePrivateDirectory(folder, [])
  t.deepEqual(
    mkdir.mock.calls.map(({ arguments: [folder] }) => folder),
    ['/seata-data']
  )
})

test.serial('a folder may be written with backslashes and a drive', (t) => {
  const setSeparator = (sep: string) => Object.assign(path, { sep }) && syncBuiltinESMExports()
  const texts = ['.\\data', '..\\data', 'D:\\data', 'sqlite:~\\data']
  t.deepEqual(texts.slice(0, 2).map(storeOf), texts.slice(0, 2))
  setSeparator('\\')
  t.teardown(() => setSeparator('/'))
  t.deepEqual(
    texts.map(storeOf),
    ['.', '..', 'D:', homedir()].map((start) => `sqlite:${start}\\data`)
  )
  const isFolder = (url: string) => new RegExp(`^${storePattern('folder')}$`).test(url)
  t.deepEqual(['etcd:C:\\dir', 'etcd:c:2379', 'etcd:u:/secret@host'].map(isFolder), [true, false, false])
})
