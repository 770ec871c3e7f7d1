namespace OrleansPbft.Core;

/// <summary>The kind of a message. Its number is a byte on the wire and part of what is signed.</summary>
internal enum MessageKind : byte
{
    /// <summary>Not a message.</summary>
    None = 0,

    /// <summary>REQUEST: a client's operations, to be ordered and executed.</summary>
    Request = 1,

    /// <summary>PRE-PREPARE: the primary proposes a batch for a view and sequence number.</summary>
    PrePrepare = 2,

    /// <summary>PREPARE: a backup has accepted the primary's proposal.</summary>
    Prepare = 3,

    /// <summary>COMMIT: a replica knows that a quorum has accepted the proposal.</summary>
    Commit = 4,

    /// <summary>CHECKPOINT: the digest of a replica's state at a sequence number.</summary>
    Checkpoint = 5,

    /// <summary>REPLY: a replica's answer to a REQUEST.</summary>
    Reply = 6,

    /// <summary>STATUS: a replica's view and progress, so that its peers resend the messages that it lacks.</summary>
    Status = 7,

    /// <summary>SUSPECT: a replica wants a view to end.</summary>
    Suspect = 8,

    /// <summary>VIEW-CHANGE: a replica has left all earlier views, and reports its checkpoint and its log.</summary>
    ViewChange = 9,

    /// <summary>NEW-VIEW: a primary begins its view, with a quorum of VIEW-CHANGEs as proof.</summary>
    NewView = 10,

    /// <summary>READ: a client's read-only operations, to be answered without ordering.</summary>
    Read = 11,

    /// <summary>READ-REPLY: a replica's answer to a READ.</summary>
    ReadReply = 12,

    /// <summary>FETCH-BATCH: a replica asks for a batch that it lacks.</summary>
    FetchBatch = 13,

    /// <summary>BATCH: the answer to a FETCH-BATCH.</summary>
    Batch = 14,

    /// <summary>FETCH-CHUNKS: a replica asks for chunks of the state at a checkpoint.</summary>
    FetchChunks = 15,

    /// <summary>CHUNKS: the answer to a FETCH-CHUNKS.</summary>
    Chunks = 16,

    /// <summary>SESSION-KEY: a replica or a client announces the public half of its session key.</summary>
    SessionKey = 17,

    /// <summary>PACK: several messages of a replica to one receiver, under one MAC.</summary>
    Pack = 18,

    /// <summary>STABLE-CHECKPOINT: the certificate of a stable checkpoint, for a peer that is behind.</summary>
    StableCheckpoint = 19,

    /// <summary>HEALTH: a replica's condition, for the health checks of its peers.</summary>
    Health = 20,

    /// <summary>⟨DRAFT, v, n, d⟩: the primary asks at least f + 1 replicas to run a batch's grain calls.</summary>
    Draft = 21,

    /// <summary>⟨ENDORSEMENT, n, d, b, c*, i⟩: the digests of what replica i has computed for a draft.</summary>
    Endorsement = 22,

    /// <summary>⟨FETCH-OUTCOMES, n, d, i⟩: replica i asks for what the receiver has computed for a draft.</summary>
    FetchOutcomes = 23,

    /// <summary>⟨OUTCOMES, n, o*, i⟩: what replica i has computed for a draft.</summary>
    Outcomes = 24,

    /// <summary>⟨NULL-REQUEST, n, i⟩: replica i asks that all slots up to n be decided.</summary>
    NullRequest = 25,

    /// <summary>POSITION: how far the journals of the sender and the receiver have been flushed.</summary>
    Position = 26,
}
