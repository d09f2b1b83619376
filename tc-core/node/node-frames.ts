// The frames that a node exchanges with the other nodes of its cluster.
import { Writer } from '../base/bytes.ts'
import { readView, viewFrame } from '../cluster/metadata/view-frame.ts'
import { isAboutSender } from '../cluster/neighbors/peers.ts'
import { type HomeMessage, readHomeMessage, writeHomeMessage } from '../core/model/lock-messages.ts'
import type { LinkConnection } from '../link/link-connection.ts'
import * as f from '../link/link-frames.ts'
import type { LinkEnd } from '../link/link-server.ts'
import type { Assembly } from './assembly.ts'
import { deferredCalls } from './deferred-calls.ts'
import { delayOf } from './lock-delay.ts'
import type { NodeLoop } from './node-loop.ts'

export class NodeFrames {
  readonly #node: Assembly
  readonly #loop: NodeLoop
  readonly #later: (then: () => void) => void
  readonly #scratch = new Writer(1024)

  constructor(node: Assembly, loop: NodeLoop) {
    this.#node = node
    this.#loop = loop
    this.#later = deferredCalls(node.runtime)
  }

  /** Sends a new peer or gateway everything that it has to know. */
  introduce(other: { send(frame: f.LinkFrame): void }): void {
    const { factory, log, replicas } = this.#node
    other.send(viewFrame(log, factory.listed.current.text))
    other.send(replicas.followsFrame())
    // This frame comes last, because it makes a node that has just started stop waiting, and possibly claim a lead.
    other.send({ type: f.Leads.code, list: replicas.ledFragments() })
  }

  /** Another node has dialled this one. If its store has another id, its records and marks are those of other logs. */
  addNode(connection: LinkConnection, name: string, writer: bigint): LinkEnd {
    const { log, peers, otherData, strangers, newcomers } = this.#node
    if (!log.state.members.has(name)) this.#loop.readSoon()
    strangers.dialledBy(name)
    const closed = peers.onLink(name, writer)
    return {
      frame: (frame) => {
        if (frame.type === f.View.code) this.#onView(connection, name, frame.json)
        else if (otherData.isOther(connection)) return
        else if (isAboutSender(frame) || !strangers.has(name)) this.#onFrame(name, frame)
      },
      closed: () => {
        otherData.set(connection, name, null)
        newcomers.delete(connection)
        closed()
      }
    }
  }

  #onView(connection: LinkConnection, name: string, json: string): void {
    const { log, factory, cluster, replicas, otherData, strangers, newcomers } = this.#node
    const data = readView(json)
    otherData.set(connection, name, data)
    this.#loop.checkGeneration()
    // Answer on this link, because this node may never dial the other one: its log has other members, or it reads no
    // new names and addresses after a loss.
    if (otherData.isOther(connection)) return void connection.send(viewFrame(log))
    if (factory.repair.isPossible && !log.state.members.has(name)) newcomers.add(connection, name)
    if (strangers.has(name)) {
      if (data.members?.some((member) => member.name === name)) void strangers.check(name)
      return
    }
    connection.send(replicas.followsFrame())
    if (data.version <= log.version) return
    // A node that has just joined steps aside if nobody dials it, so this cannot wait for stale reads to catch up.
    if (log.state.members.has(name)) this.#loop.readSoon()
    else void cluster.look(true)
  }

  /** Handles a frame from another node, on the link that the other node dialled. */
  #onFrame(name: string, frame: f.LinkFrame): void {
    const { replicas, peers, notices } = this.#node
    switch (frame.type) {
      case f.Appended.code:
        return replicas.appended(frame.fragment, frame.record)
      case f.HomeMessageFrame.code: {
        const message = readHomeMessage(frame.body)
        if (message) replicas.get(frame.to)?.receiveHomeMessage(frame.from, frame.term, message, frame.trace)
        return
      }
      case f.Notice.code:
        return notices.received(name, frame.json)
      case f.LeadTransferred.code:
        peers.stoppedLeading(name, frame.fragment)
        return replicas.leadTransferred(frame.fragment, frame.index, frame.to)
      default:
        peers.onFrame(name, frame)
    }
  }

  /** Sends a message to the leader of another fragment, here or on another node. It is lost if no leader is known. */
  sendHomeMessage(from: number, to: number, term: number, message: HomeMessage, trace: string): void {
    const { log, replicas, peers, automation } = this.#node
    const local = replicas.get(to)
    // Deferred, because the other fragment may be in the middle of a step.
    if (local?.role === 'leader') return this.#later(() => local.receiveHomeMessage(from, term, message, trace))
    const leader = peers.leaderOf(to)
    if (!leader) return
    this.#scratch.pos = 0
    writeHomeMessage(this.#scratch, message)
    const frame = { type: f.HomeMessageFrame.code, from, to, term, trace, body: this.#scratch.written }
    leader.peer.send(frame, delayOf(message, automation.busy, log.state.members.size))
  }
}
