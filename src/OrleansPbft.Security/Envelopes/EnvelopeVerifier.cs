namespace OrleansPbft.Security;

/// <summary>
/// Turns received envelopes into state machine inputs with an authenticated sender, or rejects them. Thread-safe. Never
/// throws.
/// </summary>
/// <remarks>
/// Cheap checks come first: lengths, cluster and sender, then the signature or the MAC, then the contents. The results
/// refer to the received bytes, which must not change afterwards.
/// </remarks>
/// <param name="membership">The cluster whose replicas are trusted.</param>
/// <param name="options">The options from which the size limits are taken.</param>
/// <param name="signatures">Shared by all verifiers of a process.</param>
/// <param name="access">The clients that are allowed; by default all.</param>
/// <param name="sessions">The session keys of the replica or client that verifies. Without them no MAC can be checked.</param>
internal sealed class EnvelopeVerifier(
    Membership membership,
    ProtocolOptions options,
    SignatureVerifier signatures,
    ClientAccess? access = null,
    SessionKeys? sessions = null
) : IEnvelopeVerifier
{
    private const int MaxClients = 4096;
    private const int MinPackEntryBytes = EnvelopeEncoding.PackEntryHeaderBytes + sizeof(long); // no body is shorter

    private readonly ClientAccess _access = access ?? ClientAccess.Open;

    // Caches the ids of known clients. Computing an id from its key would be half of the hashing for a request.
    private readonly GenerationalMap<PublicKey, ClientId> _clients = new(MaxClients);

    /// <summary>The kind of authentication that a client's request must carry.</summary>
    private enum Proof : byte
    {
        /// <summary>
        /// The signature is required. This applies to a request outside a batch. A faulty client could make only the
        /// primary's MAC valid, and the backups would then refuse a correct primary's proposal.
        /// </summary>
        Signature = 0,

        /// <summary>
        /// This replica's MAC is enough, and otherwise the signature. This applies to reads, which are never forwarded,
        /// and to the requests in a proposal, which each backup checks for itself.
        /// </summary>
        MacOrSignature,

        /// <summary>
        /// No proof is required. This applies to a fetched batch. The replica uses such a batch only if f + 1 replicas
        /// have named its digest, so a correct replica has checked its requests.
        /// </summary>
        None,
    }

    /// <summary>How large anything on the wire may be.</summary>
    public WireLimits Limits { get; } = new(options);

    /// <summary>
    /// True if other threads help to verify the signatures of a batch. Those threads may then ask a client for its
    /// session key, so the <see cref="IEnvelopeSink"/> of the session keys must be thread-safe.
    /// </summary>
    public bool VerifiesInParallel { get; init; }

    /// <summary>True if the client may use the cluster.</summary>
    public bool Allows(ClientId client) => _access.Allows(client);

    /// <summary>True if only listed clients may use the cluster, and this is one of them.</summary>
    public bool Lists(ClientId client) => _access.Lists(client);

    /// <summary>Verifies one envelope and adds its messages to <paramref name="inputs"/>. If the envelope is refused,
    /// adds nothing and returns the reason.</summary>
    /// <remarks>A PACK adds several inputs. A SESSION-KEY adds none, because it is handled here.</remarks>
    public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
    {
        var reason = EnvelopeFrame.TryRead(envelope, Limits, out var frame);
        if (reason != RejectReason.None)
            return reason;
        switch (frame.Kind)
        {
            case MessageKind.SessionKey:
                return TryTakeSessionKey(frame);
            case MessageKind.Pack:
                return TryVerifyPack(frame, inputs);
        }

        reason = TryVerify(frame, out var input);
        if (reason == RejectReason.None)
            inputs.Add(input);
        return reason;
    }

    /// <summary>Verifies an envelope with a single message. A PACK or a SESSION-KEY is refused.</summary>
    public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, out Input input)
    {
        input = default;
        var reason = EnvelopeFrame.TryRead(envelope, Limits, out var frame);
        if (reason != RejectReason.None)
            return reason;
        return frame.Kind is MessageKind.Pack or MessageKind.SessionKey
            ? RejectReason.UnknownKind
            : TryVerify(frame, out input);
    }

    /// <summary>
    /// Verifies an envelope at the client port, before it is passed to a replica. Only an authentic REQUEST, READ or
    /// SESSION-KEY of an allowed client is accepted.
    /// </summary>
    /// <param name="envelope">The envelope. It must not change afterwards, because the message refers to it.</param>
    /// <param name="message">
    /// Gets the REQUEST or READ, so that the replica need not verify it again; null for a SESSION-KEY.
    /// </param>
    public RejectReason TryVerifyOfClient(
        ReadOnlyMemory<byte> envelope,
        out ClientId client,
        out IClientMessage? message
    )
    {
        client = default;
        message = null;
        var reason = EnvelopeFrame.TryRead(envelope, Limits, out var frame);
        if (reason != RejectReason.None)
            return reason;
        switch (frame.Kind)
        {
            case MessageKind.Request:
                reason = TryVerifyRequest(frame, _access, Proof.Signature, out var request);
                message = request;
                break;
            case MessageKind.Read:
                reason = TryVerifyRead(frame, Proof.MacOrSignature, out var read);
                message = read;
                break;
            case MessageKind.SessionKey:
                if (!KeyAnnouncement.TryRead(frame.Body, out _))
                    return RejectReason.Malformed;
                return VerifyClient(frame, _access, Proof.Signature, out client, out _);
            default:
                return RejectReason.WrongSender;
        }

        if (message is not null)
            client = message.Client;
        return reason;
    }

    private RejectReason TryVerify(in EnvelopeFrame frame, out Input input)
    {
        input = default;
        if (frame.Kind == MessageKind.Request)
        {
            var refused = TryVerifyRequest(frame, _access, Proof.Signature, out var request);
            if (refused == RejectReason.None)
                input = Input.Of(request!);
            return refused;
        }

        if (frame.Kind == MessageKind.Read)
        {
            var refused = TryVerifyRead(frame, Proof.MacOrSignature, out var read);
            if (refused == RejectReason.None)
                input = Input.Of(read!);
            return refused;
        }

        var reason = VerifyReplica(frame);
        if (reason != RejectReason.None)
            return reason;
        return frame.Kind switch
        {
            MessageKind.PrePrepare or MessageKind.Draft => TryVerifyProposal(frame, out input),
            MessageKind.Batch => TryVerifyFetchedBatch(frame, out input),
            var kind when CertificateEncoding.Handles(kind) => CertificateEncoding.TryRead(
                frame,
                Limits,
                IsSignedByReplica,
                out input
            ),
            _ => MessageEncoding.TryRead(frame, Limits, out input),
        };
    }

    /// <summary>
    /// Verifies all messages of a PACK, or none. The body is count (u16) ‖ count × (kind (u8) ‖ length (u32) ‖ body).
    /// </summary>
    private RejectReason TryVerifyPack(in EnvelopeFrame frame, ICollection<Input> inputs)
    {
        if (frame.TagType != TagType.Mac)
            return RejectReason.TagNotAllowed; // signed messages are never packed
        var reason = VerifyReplica(frame);
        if (reason != RejectReason.None)
            return reason;
        var reader = new WireReader(frame.Body);
        // A single message is never packed.
        if (!reader.TryReadUInt16(out var count) || count < 2)
            return RejectReason.Malformed;
        if (count > EnvelopeEncoding.MaxPackMessages)
            return RejectReason.TooLarge;
        // Check the count before allocating, so that a short message cannot cause a large allocation.
        if (count > reader.Remaining / MinPackEntryBytes)
            return RejectReason.Malformed;
        var verified = new Input[count];
        for (var i = 0; i < verified.Length; i++)
        {
            if (
                !reader.TryReadByte(out var kind)
                || !EnvelopeEncoding.IsPacked((MessageKind)kind)
                || !reader.TryReadLength(out var length)
            )
                return RejectReason.Malformed;
            if (length > (uint)MessageEncoding.MaxBodyBytes((MessageKind)kind, Limits))
                return RejectReason.TooLarge;
            if (!reader.TryReadBytes(length, out var body))
                return RejectReason.Malformed;
            reason = MessageEncoding.TryRead(frame.InPack((MessageKind)kind, body), Limits, out verified[i]);
            if (reason != RejectReason.None)
                return reason;
        }

        if (reader.Remaining > 0)
            return RejectReason.Malformed;
        foreach (ref readonly var input in verified.AsSpan())
            inputs.Add(input);
        return RejectReason.None;
    }

    /// <summary>Takes another party's session key. The signature is verified only if the key is new.</summary>
    private RejectReason TryTakeSessionKey(in EnvelopeFrame frame)
    {
        if (sessions is null)
            return RejectReason.UnknownSessionKey;
        if (frame.Cluster != membership.Id)
            return RejectReason.WrongCluster;
        if (frame.TagType != TagType.Signature)
            return RejectReason.NoSignature;
        if (!KeyAnnouncement.TryRead(frame.Body, out var announced))
            return RejectReason.Malformed;
        PublicKey key;
        SessionParty from;
        if (frame.IsFromClient)
        {
            key = new(frame.ClientKey.Span);
            from = SessionParty.Of(key.ClientId);
            if (!_access.Allows(from.Client))
                return RejectReason.ClientNotAllowed;
        }
        else
        {
            if (!membership.TryGetKey(frame.Replica, out key))
                return RejectReason.SenderNotInCluster;
            from = SessionParty.Of(frame.Replica);
        }

        var reason = sessions.Screen(from, announced, out var isNew);
        if (reason != RejectReason.None || !isNew)
            return reason;
        reason = signatures.Verify(SigningHash.OfEnvelope(frame.Signed.Span), key, frame.Signature.Span);
        return reason == RejectReason.None ? sessions.Accept(from, announced, frame.Envelope.Span) : reason;
    }

    private RejectReason VerifyReplica(in EnvelopeFrame frame)
    {
        // The authenticated bytes include the id of the epoch. Views restart in each epoch, so without this check a
        // vote could be replayed in another epoch, or in another cluster that uses the same key.
        if (frame.Cluster != membership.Id)
            return RejectReason.WrongCluster;
        if (frame.IsFromClient)
            return RejectReason.WrongSender;
        if (!membership.TryGetKey(frame.Replica, out var key))
            return RejectReason.SenderNotInCluster;
        switch (frame.TagType)
        {
            case TagType.Signature:
                return signatures.Verify(SigningHash.OfEnvelope(frame.Signed.Span), key, frame.Signature.Span);
            case TagType.BatchSignature:
                var leaf = SigningHash.OfLeaf(frame.Signed.Span);
                var root = MerkleTree.RootOf(leaf, frame.LeafIndex, frame.LeafCount, frame.Path.Span);
                return signatures.Verify(
                    SigningHash.OfBatch(frame.Cluster, frame.Replica, frame.LeafCount, root),
                    key,
                    frame.Signature.Span
                );
            case TagType.Mac:
                return sessions?.Verify(frame) ?? RejectReason.UnknownSessionKey;
            default:
                return RejectReason.NoSignature;
        }
    }

    private RejectReason TryVerifyRequest(
        in EnvelopeFrame frame,
        ClientAccess allowed,
        Proof proof,
        out Request? request
    )
    {
        request = null;
        var reason = VerifyClient(frame, allowed, proof, out var client, out var keyGeneration);
        return reason == RejectReason.None
            ? MessageEncoding.TryReadRequest(frame, Limits, client, out request, keyGeneration)
            : reason;
    }

    private RejectReason TryVerifyRead(in EnvelopeFrame frame, Proof proof, out Read? read)
    {
        read = null;
        var reason = VerifyClient(frame, _access, proof, out var client, out var keyGeneration);
        return reason == RejectReason.None
            ? MessageEncoding.TryReadRead(frame, Limits, client, out read, keyGeneration)
            : reason;
    }

    /// <summary>
    /// Finds out which client authenticated an envelope. <paramref name="keyGeneration"/> identifies the client's
    /// session key if the envelope has a good MAC for this replica, else 0.
    /// </summary>
    private RejectReason VerifyClient(
        in EnvelopeFrame frame,
        ClientAccess allowed,
        Proof proof,
        out ClientId client,
        out long keyGeneration
    )
    {
        client = default;
        keyGeneration = 0;
        if (frame.Cluster != membership.Id)
            return RejectReason.WrongCluster;
        if (!frame.IsFromClient)
            return RejectReason.WrongSender;
        var key = new PublicKey(frame.ClientKey.Span);
        var isKnown = _clients.TryGet(key, out client);
        if (!isKnown)
            client = key.ClientId;
        if (!allowed.Allows(client))
            return RejectReason.ClientNotAllowed;
        var hasMacs = frame.TagType == TagType.SignatureAndMacs;
        if (hasMacs && frame.Macs.Length != Limits.Replicas * EnvelopeEncoding.MacBytes)
            return RejectReason.Malformed;
        if (!hasMacs && frame.TagType != TagType.Signature)
            return RejectReason.NoSignature;
        if (proof == Proof.None)
            return RejectReason.None;

        // Check the MAC even if the signature is required. A valid MAC shows that the client shares a session key with
        // this replica, so the reply can have a MAC instead of a signature.
        var macs = hasMacs && sessions is { Self.IsClient: false } ? sessions : null;
        var hash = SigningHash.OfEnvelope(frame.Signed.Span);
        var isMacGood = macs is not null && macs.VerifyAuthenticator(frame, hash, client);
        if (isMacGood)
            keyGeneration = frame.SenderGeneration;
        if (isMacGood && proof == Proof.MacOrSignature)
            return RejectReason.None;
        var reason = signatures.Verify(hash, key, frame.Signature.Span);
        if (reason != RejectReason.None)
            return reason;
        // Cache a key only after a valid signature, so that forged envelopes cannot evict real clients from the cache.
        if (!isKnown)
            _clients.Set(key, client);
        if (!isMacGood)
            macs?.RequestKey(SessionParty.Of(client));
        return RejectReason.None;
    }

    private RejectReason TryVerifyProposal(in EnvelopeFrame frame, out Input input)
    {
        input = default;
        var reason = MessageEncoding.TryReadProposal(frame, out var view, out var sequence, out var digest);
        if (reason != RejectReason.None)
            return reason;
        reason = TryVerifyBatch(frame, digest, Proof.MacOrSignature, out var batch, out var isUnauthenticated);
        if (reason != RejectReason.None)
            return reason;
        var decoded = new PrePrepare(view, sequence, batch!, frame.Replica, frame.Envelope)
        {
            IsUnauthenticated = isUnauthenticated,
        };
        return ProposalValidator.Validate(frame.Kind, decoded, Limits, IsSignedByReplica, out input);
    }

    /// <summary>Returns true if a batch has no outcome, or its endorsements prove that outcome for this slot.</summary>
    public bool IsProven(Batch batch, SequenceNumber sequence) =>
        BatchOutcome.IsProven(batch, sequence, Limits, IsSignedByReplica);

    private RejectReason TryVerifyFetchedBatch(in EnvelopeFrame frame, out Input input)
    {
        input = default;
        var reason = MessageEncoding.TryReadBatchName(frame, out var sequence, out var digest);
        if (reason != RejectReason.None)
            return reason;

        // The replicas that accepted this batch may have relied on MACs that only they can check. If we required a
        // proof, a faulty client could keep us from ever fetching a committed batch. The digest is enough, because the
        // state machine takes the batch only if f + 1 replicas have named that digest. One of them is correct, and has
        // also verified the endorsements of the batch's outcome for this sequence number.
        reason = TryVerifyBatch(frame, digest, Proof.None, out var batch, out _);
        if (reason == RejectReason.None)
            input = Input.Of(new FetchedBatch(sequence, batch!, frame.Replica));
        return reason;
    }

    /// <summary>
    /// Verifies a batch's digest and requests, without consulting the access list. Earlier batches that this replica
    /// has not executed yet may change the list. So access is checked at execution, where all replicas decide alike.
    /// </summary>
    private RejectReason TryVerifyBatch(
        in EnvelopeFrame frame,
        in Digest digest,
        Proof proof,
        out Batch? batch,
        out bool isUnauthenticated
    )
    {
        batch = null;
        isUnauthenticated = false;
        if (BatchEncoding.DigestOf(frame.Payload.Span) != digest)
            return RejectReason.DigestMismatch;
        var reason = BatchEncoding.TryRead(frame.Payload, Limits, out var timestamp, out var envelopes);
        if (reason != RejectReason.None)
            return reason;

        var requests = envelopes.IsEmpty ? [] : new Request[envelopes.Length];
        var parallelFrom = SignatureVerifier.DoneByThisThread + SignatureVerifier.MinParallel;
        for (var i = 0; i < requests.Length; i++)
        {
            // MACs usually suffice. Once several requests have needed their signature, verify the remaining requests on
            // all cores. The rest of this loop then finds the valid signatures in the cache.
            if (VerifiesInParallel && SignatureVerifier.DoneByThisThread >= parallelFrom && !isUnauthenticated)
            {
                parallelFrom = long.MaxValue;
                CacheSignatures([.. envelopes[i..]], proof);
            }

            if (
                EnvelopeFrame.TryRead(envelopes[i], Limits, out var nested) != RejectReason.None
                || nested.Kind != MessageKind.Request
            )
                return RejectReason.BadRequestInBatch;
            reason = TryVerifyRequest(nested, ClientAccess.Open, proof, out var request);
            if (reason == RejectReason.BadSignature)
            {
                // The request's MACs may still be valid for other replicas. So keep the batch, without voting for it,
                // in case a quorum commits it. Verifying the other requests would change nothing, but would take time
                // for each copy of the proposal, because bad signatures are not cached. A correct peer that forwards
                // the proposal could be throttled for that time.
                isUnauthenticated = true;
                proof = Proof.None;
                reason = TryVerifyRequest(nested, ClientAccess.Open, proof, out request);
            }

            if (reason != RejectReason.None)
                return RejectReason.BadRequestInBatch;
            requests[i] = request!;
        }

        batch = new Batch(timestamp, ImmutableCollectionsMarshal.AsImmutableArray(requests), frame.Payload, digest);
        return RejectReason.None;
    }

    private void CacheSignatures(ReadOnlyMemory<byte>[] requests, Proof proof)
    {
        var hasBadSignature = false;
        SignatureVerifier.ForEach(requests.Length, i =>
        {
            if (
                Volatile.Read(ref hasBadSignature)
                || EnvelopeFrame.TryRead(requests[i], Limits, out var frame) != RejectReason.None
            )
                return;
            if (VerifyClient(frame, ClientAccess.Open, proof, out _, out _) == RejectReason.BadSignature)
                Volatile.Write(ref hasBadSignature, true);
        });
    }

    // A nested message must be signed. It serves as proof for every replica, and a MAC would convince only one.
    private bool IsSignedByReplica(in EnvelopeFrame nested) =>
        nested.TagType == TagType.Signature && VerifyReplica(nested) == RejectReason.None;
}
