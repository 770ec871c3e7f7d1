namespace OrleansPbft.ClientConsole.Ledger;

/// <summary>The ledger was rewritten, or has forked. More than f replicas are faulty.</summary>
internal sealed class AuditFailedException(string message) : Exception(message);

/// <summary>
/// Brings an auditor's folder up to date, and checks that the cluster's ledger has only grown. A checkpoint here is the
/// ledger's size and root, signed by a quorum. The pinned checkpoint is the newest that the auditor has verified and
/// saved.
/// </summary>
/// <remarks>
/// The auditor computes each Merkle root itself, from the stored hashes and the new leaves, so it needs no consistency
/// proof.
/// </remarks>
internal sealed class Auditor(IPbftClient client, AuditFolder folder, ConsoleIo io)
{
    /// <summary>How many entries are verified and saved at a time.</summary>
    private const int Step = 65_536;

    // A busy cluster answers each read slowly, so an audit keeps up only with many reads in flight. A read of leaves
    // fills one reply of the default size.
    private const int LeavesInRead = 7 * MerkleLog.TileWidth;
    private const int ConcurrentPages = 8;

    private readonly LedgerClient _ledger = new(client);

    /// <summary>
    /// Describes a fork, and names the members that signed the conflicting checkpoints. Returns null unless the
    /// checkpoints have the same size and different roots.
    /// </summary>
    /// <exception cref="InvalidDataException">A checkpoint is not signed by a quorum of the cluster.</exception>
    public static string? DescribeFork(CertifiedCheckpoint first, CertifiedCheckpoint second, ClusterInfo trusted)
    {
        var (ofFirst, ofSecond) = (SignersOf(first), SignersOf(second));
        if (first.Note.Size != second.Note.Size || first.Note.Root == second.Note.Root)
            return null;
        var fork = $"The ledger has forked: it has two different roots at {first.Note.Size} entries.";
        return ofFirst.Intersect(ofSecond).ToArray() is [_, ..] both
            ? $"{fork} These members have signed both: {NamesOf(both)}."
            : $"{fork} One is signed by {NamesOf(ofFirst)}, and the other by {NamesOf(ofSecond)}.";

        // Compare keys as well as names. Faulty members could invent a later configuration that gives an honest
        // member's name a key that they control, and so frame that member.
        (string Name, PublicKey Key)[] SignersOf(CertifiedCheckpoint checkpoint)
        {
            var (epoch, signers) = checkpoint.Verify(trusted);
            return [.. epoch.NamesOf(signers).Zip(signers.ToIndexes().Select(i => epoch.Membership.Replicas[i]))];
        }

        static string NamesOf((string Name, PublicKey Key)[] signers) =>
            string.Join(", ", signers.Select(static signer => signer.Name));
    }

    /// <exception cref="AuditFailedException">The cluster's ledger does not extend the pinned checkpoint.</exception>
    /// <exception cref="InvalidDataException">The entries that follow the pinned ones are no longer retained.</exception>
    public async Task CatchUpAsync(CancellationToken cancelled)
    {
        var range = await _ledger.GetRangeAsync(cancelled);
        if (range.Count < folder.Size)
            throw new AuditFailedException(
                $"The ledger has shrunk: it has {range.Count} entries, and a quorum has signed {folder.Size}. The proof is {folder.CheckpointPath}."
            );
        try
        {
            if (folder.Pinned is null && range.Count > 0)
                await BeginAsync(range, cancelled);
            else if (range.Count == folder.Size && folder.Size > range.First)
                await CompareAsync(cancelled);
            while (folder.Size < range.Count)
                await ExtendAsync(range.Count, cancelled);
        }
        catch (PbftOperationException refusal) when (folder.Pinned is { Note.Size: var pinned })
        {
            throw new InvalidDataException(
                $"Nothing shows that the ledger continues the {pinned} entries that were audited. {refusal.Message} "
                    + "Keep this folder, and begin a new one. Audit more often, or have LedgerMiB raised.",
                refusal
            );
        }
        finally
        {
            io.ShowProgress("");
        }
    }

    /// <summary>
    /// Archives the bodies of the copied entries that are not archived yet. Prints a notice for entries that the
    /// cluster no longer retains.
    /// </summary>
    public async Task ArchiveBodiesAsync(CancellationToken cancelled)
    {
        const int Width = MerkleLog.TileWidth;
        var options = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentPages, CancellationToken = cancelled };
        for (var next = folder.ReadArchivedCount(); next < folder.Size; folder.SaveArchivedCount(next))
        {
            var end = Math.Min(folder.Size, (next / Width * Width) + Step);
            try
            {
                await Parallel.ForAsync(next / Width, (end + Width - 1) / Width, options, async (page, token) =>
                {
                    var from = Math.Max(next, page * Width);
                    var indexes = Enumerable.Sequence(from, Math.Min(end, (page + 1) * Width) - 1, 1);
                    var reads = indexes
                        .Chunk(LedgerClient.EntriesInRead)
                        .Select(part => _ledger.ReadEntriesAsync(part, token));
                    var entries = (await Task.WhenAll(reads)).SelectMany(static part => part);
                    folder.SaveBodies(page, indexes.Zip(entries, static (index, entry) => (index, entry.Body)));
                    io.ShowProgress($"the body of entry {from:N0} of {folder.Size:N0} ...");
                });
                next = end;
            }
            catch (PbftOperationException)
            {
                var first = Math.Min(folder.Size, (await _ledger.GetRangeAsync(cancelled)).First);
                if (first <= next)
                    throw;
                await io.Errors.WriteLineAsync(
                    $"The entries {next} to {first - 1} are no longer retained. Those of their calls that are not archived yet stay missing.",
                    CancellationToken.None
                );
                next = first;
            }
        }

        io.ShowProgress("");
    }

    /// <summary>
    /// Copies the oldest retained entries. If the cluster deletes them meanwhile, retries from the middle of the
    /// remaining range.
    /// </summary>
    private async Task BeginAsync(LedgerRange range, CancellationToken cancelled)
    {
        for (var first = range.First; ; )
        {
            try
            {
                first = Math.Min(first, range.Count - 1) / MerkleLog.TileWidth * MerkleLog.TileWidth;
                await folder.BeginAtAsync(first, _ledger, cancelled);
                await ExtendAsync(range.Count, cancelled);
                return;
            }
            catch (PbftOperationException) when (range.Count - first > 2 * MerkleLog.TileWidth)
            {
                first += (range.Count - first) / 2;
            }
        }
    }

    private async Task ExtendAsync(long count, CancellationToken cancelled)
    {
        var (start, end) = (folder.Size, Math.Min(count, folder.Size + Step));
        io.ShowProgress($"entry {start:N0} of {count:N0} ...");
        var parts = await Task.WhenAll(
            from first in Enumerable.Sequence(start, end - 1, LeavesInRead)
            let bytes = (int)Math.Min(LeavesInRead, end - first) * LedgerLeaf.BundledBytes
            select _ledger.ReadTilesAsync(new(Level: null, first * LedgerLeaf.BundledBytes, bytes), cancelled)
        );
        var signed = (await client.GetReceiptAsync(end - 1, cancelled)).Checkpoint;
        folder.RequireNoOlderEpoch(signed);
        foreach (var leaves in parts)
            folder.Append(leaves.Span);
        if (folder.GetRoot(end) == signed.Note.Root)
        {
            folder.Save(signed);
            return;
        }

        var problem = $"The entries {start} to {end - 1} do not lead to the root that the cluster has signed for them.";
        try
        {
            await CompareAsync(cancelled);
        }
        catch (PbftException refusal)
        {
            problem += $" It does not sign the {start} entries before them again. {refusal.Message}";
        }

        throw new AuditFailedException(problem);
    }

    /// <summary>
    /// Fetches a newly signed checkpoint for the pinned number of entries. If its root differs, saves the proof of the
    /// fork and throws.
    /// </summary>
    private async Task CompareAsync(CancellationToken cancelled)
    {
        if (folder.Pinned is not { } pinned)
            return;
        var again = await client.GetReceiptAsync(pinned.Note.Size - 1, cancelled);
        folder.RequireNoOlderEpoch(again.Checkpoint);
        if (DescribeFork(pinned, again.Checkpoint, folder.Cluster) is not { } fork)
            return;
        var evidence = $"{folder.CheckpointPath}.fork.tlog-proof";
        await File.WriteAllTextAsync(evidence, again.WithBody(default).ToString(), cancelled);
        throw new AuditFailedException($"{fork} The proof is {folder.CheckpointPath} and {evidence}.");
    }
}
