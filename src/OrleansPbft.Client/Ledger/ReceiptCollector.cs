namespace OrleansPbft.Client;

/// <summary>
/// Builds a <see cref="Receipt"/>. The collector asks every replica to sign the Merkle root of the ledger up to the
/// receipt's entry, and waits for a quorum of signatures of the same root.
/// </summary>
/// <remarks>No part of a replica's answer enters the receipt unverified. Thread-safe.</remarks>
internal sealed class ReceiptCollector(PbftClient client, Func<ClientContext> current) : IAsyncDisposable
{
    /// <summary>How many receipts are collected at a time. More would not help, because replicas limit a client's reads.</summary>
    private const int MaxConcurrent = 16;

    // The next two fields are never disposed of, because cancelled callers may still use them. They hold no OS handles.
    private readonly SemaphoreSlim _slots = new(MaxConcurrent);
    private readonly CancellationTokenSource _closed = new();

    /// <inheritdoc cref="PbftClient.GetReceiptAsync"/>
    public async Task<Receipt> CollectAsync(long ledgerIndex, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(ledgerIndex);
        ObjectDisposedException.ThrowIf(_closed.IsCancellationRequested, client);
        if (ExecutionScope.Current is { } scope)
            throw scope.Refuse("a PbftClient");
        var (ledger, options) = (new LedgerClient(client), current().Options);
        using var timeout = new CancellationTokenSource(options.RequestTimeout, current().Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken,
            timeout.Token,
            _closed.Token
        );
        try
        {
            await _slots.WaitAsync(stop.Token);
            try
            {
                return await CollectAsync(ledger, ledgerIndex, stop.Token);
            }
            finally
            {
                _slots.Release();
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            if (_closed.IsCancellationRequested)
                throw new PbftConnectionException(
                    "The client was closed before the answer came.",
                    mayHaveExecuted: true
                );
            throw new PbftTimeoutException(
                FormattableString.Invariant(
                    $"No quorum of replicas signed the receipt of entry {ledgerIndex} within {options.RequestTimeout.TotalSeconds} s. Ask again later.{CallErrors.DescribeLost(current())}"
                ),
                mayHaveExecuted: true
            );
        }
    }

    public ValueTask DisposeAsync() => new(_closed.CancelAsync());

    private async Task<Receipt> CollectAsync(LedgerClient ledger, long index, CancellationToken cancellationToken)
    {
        while (true)
        {
            var (context, answers) = (current(), new Answers(index));
            EpochCertificate[] epochs = [.. context.Info.Certificates];
            var receipt = await PollAsync(
                context,
                answers.Commands,
                (replica, results) => answers.Add(context.Info, epochs, replica, results),
                cancellationToken
            );
            if (receipt is { Body.IsEmpty: false })
                return receipt;
            // The poll was refused, or returned no complete body. An ordinary read gets the whole body, or throws the
            // reason for the refusal, and f + 1 replicas agree on either.
            var (_, body) = (await ledger.ReadEntriesAsync([index], cancellationToken))[0];
            if (receipt is not null)
                return receipt.WithBody(body);
        }
    }

    /// <summary>Polls the replicas until a receipt is complete. Returns null if they refuse, or if their epoch has ended.</summary>
    private async Task<Receipt?> PollAsync(
        ClientContext context,
        LedgerCommand[] commands,
        Func<ReplicaId, ImmutableArray<OperationResult>, Receipt?> take,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var operations = Array.ConvertAll(commands, static command => new ReadOnlyMemory<byte>(command.Encode()));
            using var poll = new ReplicaPoll(
                context,
                context.Info.Address(operations, context.Info.IndexOfService(ILedger.ServiceName))
            );
            while (context == current() && !poll.IsRefused)
            {
                if (await poll.AskAsync(take, cancellationToken) is { } answer)
                    return answer;
            }
        }
        catch (ObjectDisposedException) when (context != current())
        {
            // The epoch has changed, and the MAC keys for the old epoch were disposed of. The caller polls the new
            // epoch.
        }

        return null;
    }

    /// <summary>Collects the replicas' answers to one poll, grouped by the Merkle root that they have signed.</summary>
    internal sealed class Answers(long index)
    {
        private readonly Dictionary<Digest, (LedgerCheckpoint Note, ReadOnlyMemory<byte> Body)> _byRoot = [];

        /// <summary>
        /// The commands that each replica is sent. The entry is read last, because a long body fills the rest of the
        /// reply.
        /// </summary>
        public LedgerCommand[] Commands => [new SignCheckpoint(index), new ReadEntry(index, 0)];

        /// <summary>
        /// Verifies and counts one replica's answer. Returns the receipt once a quorum has signed the same root, and
        /// null until then. The receipt's body is empty unless some answer contained the whole body.
        /// </summary>
        public Receipt? Add(
            ClusterInfo cluster,
            EpochCertificate[] epochs,
            ReplicaId replica,
            ImmutableArray<OperationResult> results
        )
        {
            if (TryRead(results[1].Data) is not { } entry)
                return null;
            var reader = new WireReader(results[0].Data);
            if (!reader.TryReadBytes(EnvelopeEncoding.SignatureBytes, out var signature))
                return null;
            List<Digest> path = [];
            while (reader.TryReadDigest(out var hash))
                path.Add(hash);
            if (MerkleLog.ComputeRoot(entry.Leaf.Hash, index, index + 1, [.. path]) is not { } root)
                return null;
            if (!_byRoot.TryGetValue(root, out var known))
                known = (new(LedgerCheckpoint.OriginOf(cluster.Id), index + 1, root), default);
            if (known.Note.TryAdd(cluster.Membership.Replicas[replica.Index], signature.Span) is not { } note)
                return null;
            var body = known.Body.IsEmpty && Digest.Of(entry.Part.Span) == entry.Leaf.Body ? entry.Part : known.Body;
            _byRoot[root] = (note, body);
            return note.Signatures.Length < cluster.Size.Quorum
                ? null
                : new(index, entry.Leaf, body, [.. path], new(note, epochs));
        }

        private static EntryPart? TryRead(ReadOnlyMemory<byte> bytes)
        {
            try
            {
                return EntryPart.Read(bytes);
            }
            catch (InvalidDataException)
            {
                return null; // a malformed answer is ignored
            }
        }
    }
}
