// The resources that each RM connection of this gateway serves, and the frames that tell the nodes of them.
import { type LinkFrame, RmDrops, RmServes } from '../../tc-core/link/link-frames.ts'
import { ResourceList } from '../../tc-core/wire/resource-list.ts'

/**
 * A frame gets no further resource ids when their list has this many characters. That is well below the limit of a
 * frame.
 */
const MAX_LIST_LENGTH = 256 * 1024

export class ServedResources {
  readonly #byClient = new Map<string, ResourceList>()

  add(clientId: string, resourceIds: readonly string[]): LinkFrame {
    const resources = this.#byClient.getOrInsertComputed(clientId, () => new ResourceList())
    resources.add(resourceIds)
    return { type: RmServes.code, clientId, resourceIds: resourceIds.join() }
  }

  drop(clientId: string, resourceIds: readonly string[]): LinkFrame {
    this.#byClient.get(clientId)?.drop(resourceIds)
    return { type: RmDrops.code, clientId, resourceIds: resourceIds.join() }
  }

  /** Returns false if the client is no RM. */
  remove(clientId: string): boolean {
    return this.#byClient.delete(clientId)
  }

  /**
   * The frames for all resources, for a link that has just come up. Resources that were registered together stay in one
   * frame.
   */
  *frames(): Generator<LinkFrame> {
    for (const [clientId, resources] of this.#byClient) {
      let list: string[] = []
      let length = 0
      for (const resourceIds of resources.lists()) {
        list.push(...resourceIds)
        length += resourceIds.reduce((sum, { length }) => sum + length + 1, 0)
        if (length < MAX_LIST_LENGTH) continue
        yield { type: RmServes.code, clientId, resourceIds: list.join() }
        list = []
        length = 0
      }
      if (list.length > 0) yield { type: RmServes.code, clientId, resourceIds: list.join() }
    }
  }
}
