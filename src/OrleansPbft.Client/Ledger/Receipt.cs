namespace OrleansPbft;

/// <summary>
/// A proof that a client made a call at a certain time and received a certain result. The receipt shows that the call
/// is an entry of the ledger (<see cref="LedgerClient"/>). Anybody who has the cluster's public keys can verify a
/// receipt offline. The text format is a C2SP <c>tlog-proof</c> (see <c>pbft docs ledger-format</c>).
/// </summary>
/// <example>
/// <code>
/// var trusted = await ClusterInfo.LoadAsync("cluster.json");
/// VerifiedReceipt proven = Receipt.Verify(await File.ReadAllTextAsync("deposit.tlog-proof"), trusted);
/// Console.WriteLine(proven.Entry.Call);
/// </code>
/// </example>
public sealed class Receipt
{
    private const string Format = "c2sp.org/tlog-proof@v1";
    private const string ExtraField = "extra ";
    private const string IndexField = "index ";

    internal Receipt(
        long index,
        LedgerLeaf leaf,
        ReadOnlyMemory<byte> body,
        Digest[] path,
        CertifiedCheckpoint checkpoint
    )
    {
        Index = index;
        Leaf = leaf;
        Body = body;
        Path = path;
        Checkpoint = checkpoint;
    }

    /// <summary>The ledger index of the entry, from 0. Until the receipt is verified, this is only a claim.</summary>
    public long Index { get; }

    internal LedgerLeaf Leaf { get; }

    /// <summary>The encoded call and result. Empty if they were erased, or if the requester could not read them.</summary>
    internal ReadOnlyMemory<byte> Body { get; }

    internal Digest[] Path { get; }

    internal CertifiedCheckpoint Checkpoint { get; }

    /// <summary>Parses and verifies a receipt, without using the network.</summary>
    /// <param name="text">The receipt in the format of <see cref="ToString"/>.</param>
    /// <param name="trusted">
    /// The cluster as read from its newest cluster file, which must come from a source that you trust
    /// (<see cref="ClusterInfo.LoadAsync"/>). The proof assumes that at most f voting keys of that epoch, and of each
    /// later epoch, are stolen.
    /// </param>
    /// <param name="trustRetiredKeys">
    /// True to make the same assumption for the receipt's own epoch. Use this for receipts from your own archive.
    /// </param>
    /// <returns>The proven ledger entry, and the members that signed the receipt.</returns>
    /// <exception cref="InvalidDataException">
    /// The receipt is malformed, was altered, is from another cluster, or lacks a quorum of signatures.
    /// </exception>
    /// <exception cref="PbftRetiredKeysException">
    /// The receipt is intact, but its signers include fewer than f + 1 voting keys of the trusted epoch.
    /// </exception>
    [SuppressMessage(
        "ApiDesign",
        "RS0026",
        Justification = "A static method and an instance method are never ambiguous."
    )]
    public static VerifiedReceipt Verify(string text, ClusterInfo trusted, bool trustRetiredKeys = false) =>
        Parse(text).Verify(trusted, trustRetiredKeys);

    /// <summary>Reads the text of a receipt, without verifying it.</summary>
    /// <returns>The unverified receipt. Call <see cref="Verify(ClusterInfo, bool)"/> before you rely on it.</returns>
    /// <exception cref="InvalidDataException">The text is not a well-formed receipt.</exception>
    public static Receipt Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        if (!IsReceipt(text))
            throw new InvalidDataException(
                $"The text is not a receipt that this build of OrleansPbft can read: it does not begin with {Format}."
            );
        var lines = NoteEncoding.SplitLines(text);
        var end = Array.IndexOf(lines, "");
        if (
            lines is not [Format, var extra, var index, ..]
            || !extra.StartsWith(ExtraField, StringComparison.Ordinal)
            || !index.StartsWith(IndexField, StringComparison.Ordinal)
            || end < 0
        )
            throw new InvalidDataException("The receipt is truncated, or lacks 'extra', 'index' or its checkpoint.");
        var bytes = NoteEncoding.ReadBase64(extra[ExtraField.Length..], "extra data");
        var reader = new WireReader(bytes);
        var leaf = LedgerLeaf.Read(ref reader);
        if (!reader.TryReadLength(out var length) || !reader.TryReadBytes(length, out var body))
            throw new InvalidDataException("The receipt's call is truncated.");
        return new(
            NoteEncoding.ReadNumber(index[IndexField.Length..], "index"),
            leaf,
            body,
            Array.ConvertAll(lines[3..end], static line => NoteEncoding.ReadHash(line, "inclusion proof")),
            new(
                LedgerCheckpoint.Parse(lines.AsSpan(end + 1)),
                CertifiedCheckpoint.DecodeEpochs(bytes.AsSpan(reader.Position))
            )
        );
    }

    /// <summary>Verifies this receipt. It needs no network.</summary>
    /// <inheritdoc cref="Verify(string, ClusterInfo, bool)"/>
    [SuppressMessage(
        "ApiDesign",
        "RS0026",
        Justification = "A static method and an instance method are never ambiguous."
    )]
    public VerifiedReceipt Verify(ClusterInfo trusted, bool trustRetiredKeys = false)
    {
        ArgumentNullException.ThrowIfNull(trusted);
        var (recorded, epoch, signers) = VerifyEntry(trusted);
        var entry = recorded.WithSignedCall();
        if (!trustRetiredKeys)
            trusted.RequireCurrentKeys(epoch, signers);
        return new(entry, trusted.Id, epoch.Epoch, epoch.NamesOf(signers))
        {
            History = HistoryProof.FindPage(entry.Call),
            ClientName = epoch.Configuration?.Clients.FirstOrDefault(client => client.Key.ClientId == Leaf.Client).Name,
        };
    }

    /// <summary>
    /// Serializes the receipt. Save the text as UTF-8, by convention in a file with the extension <c>.tlog-proof</c>.
    /// </summary>
    /// <returns>The text that <see cref="Parse"/> reads.</returns>
    public override string ToString()
    {
        var epochs = Checkpoint.EncodeEpochs();
        var extra = new byte[LedgerLeaf.Bytes + sizeof(uint) + Body.Length + epochs.Length];
        var writer = new WireWriter(extra);
        writer.WriteBytes(Leaf.Encode());
        writer.WriteLength(Body.Length);
        writer.WriteBytes(Body.Span);
        writer.WriteBytes(epochs);
        var path = string.Concat(Path.Select(static hash => NoteEncoding.ToBase64(hash) + "\n"));
        return FormattableString.Invariant(
            $"{Format}\n{ExtraField}{Convert.ToBase64String(extra)}\n{IndexField}{Index}\n{path}\n{Checkpoint.Note}"
        );
    }

    /// <summary>Like <see cref="Verify(ClusterInfo, bool)"/>, without parsing the call, and with trust in retired keys.</summary>
    internal (LedgerEntry Entry, ClusterInfo Epoch, ReplicaSet Signers) VerifyEntry(ClusterInfo trusted)
    {
        // An epoch that had ended before the entry cannot vouch for it. Such a receipt may still be true, because a
        // relay can withhold the certificate of an epoch that has changed no key. So the entry's own epoch decides.
        var ended = trusted
            .Certificates.Skip(Checkpoint.Epochs.Length)
            .TakeWhile(end => end.EndsBefore(Leaf.Sequence, Leaf.Time));
        var (epoch, signers) = (Checkpoint with { Epochs = [.. Checkpoint.Epochs, .. ended] }).Verify(trusted);
        if (MerkleLog.ComputeRoot(Leaf.Hash, Index, Checkpoint.Note.Size, Path) != Checkpoint.Note.Root)
            throw new InvalidDataException(
                "The receipt's entry is not in the ledger that was signed. Its client, time, index or inclusion proof was changed."
            );
        return (LedgerEntry.AsRecorded(Index, Leaf, Body), epoch, signers);
    }

    internal static bool IsReceipt(string text) => text.StartsWith(Format, StringComparison.Ordinal);

    internal Receipt WithBody(ReadOnlyMemory<byte> body) => new(Index, Leaf, body, Path, Checkpoint);

    internal Receipt WithEpochs(EpochCertificate[] epochs) =>
        new(Index, Leaf, Body, Path, Checkpoint with { Epochs = epochs });
}

/// <summary>The facts that a verified receipt proves.</summary>
public sealed record VerifiedReceipt
{
    internal VerifiedReceipt(LedgerEntry entry, ClusterId cluster, long epoch, IReadOnlyList<string> signers)
    {
        Entry = entry;
        Cluster = cluster;
        Epoch = epoch;
        Signers = signers;
    }

    /// <summary>Who called what, when, and with which result.</summary>
    public LedgerEntry Entry { get; internal init; }

    /// <summary>The cluster that executed the call.</summary>
    public ClusterId Cluster { get; internal init; }

    /// <summary>The epoch whose members signed the receipt. The call may be older.</summary>
    public long Epoch { get; internal init; }

    /// <summary>The names of those members, a quorum or more.</summary>
    public IReadOnlyList<string> Signers { get; internal init; }

    /// <summary>The client's name in the cluster file; null if the file does not name the client.</summary>
    public string? ClientName { get; internal init; }

    /// <summary>
    /// The entries of a grain's history that the receipt proves; null for any other kind of call. Check the grain and
    /// its key. If an entry's cluster is not <see cref="Cluster"/>, only the founders vouch for that entry.
    /// </summary>
    public GrainHistoryPage? History { get; internal init; }

    /// <summary>Describes the proven facts for display.</summary>
    /// <returns>Several lines that name the time, the client, the call, the result and the signers.</returns>
    public override string ToString()
    {
        var client = ClientName is null ? $"{Entry.Client}" : $"{Entry.Client} ({ClientName})";
        var what =
            History is { } page
                ? $"read this in the history of {HistoryText.Show($"{page.Grain}/{page.Key}")}:\n  "
                    + string.Join("\n  ", HistoryText.DescribeProof(page, Cluster))
            : Entry.Call is { } call ? $"called\n  {call.OperationText}\nThe result was\n  {call.ResultText}"
            : "made a call.\nThe receipt does not say which one: that was erased, or withheld from whoever got it.";
        var signed = Entry.Call?.SignedCall;
        var who = signed is null ? $"the client {client}" : $"the key {signed.Signer}, through the relay {client},";
        return $"At {Entry.TimeText}, {who} {what}\n"
            + (
                signed is { IsRepetition: true }
                    ? $"The call did not run again. That is its result from {LedgerEntry.Format(signed.Time)}.\n"
                    : ""
            )
            + (
                Entry.Call is { IsAbridged: true }
                    ? "This attempt changed nothing. If the call has an id, an earlier attempt may have.\n"
                    : ""
            )
            + (
                History is null && Entry.Call is { Service: GrainCall.Service, SignedCall: null, IsAbridged: false }
                    ? "The caller wrote these arguments. The grain may have read them differently, so rely on the result.\n"
                    : ""
            )
            + $"This is entry {Entry.Index} in the ledger of the cluster {Cluster}.\n"
            + $"It is signed by a quorum of epoch {Epoch}: {string.Join(", ", Signers)}.";
    }
}

/// <summary>
/// The ledger's signed size and Merkle root, with the certificate of each past epoch. The certificates link the
/// signers' keys to the cluster's first configuration.
/// </summary>
internal sealed record CertifiedCheckpoint(LedgerCheckpoint Note, EpochCertificate[] Epochs)
{
    /// <exception cref="InvalidDataException">The bytes are not what <see cref="EncodeEpochs"/> writes.</exception>
    public static EpochCertificate[] DecodeEpochs(ReadOnlySpan<byte> json)
    {
        var epochs = json.IsEmpty ? [] : EpochCertificate.DecodePage(json);
        return json.IsEmpty || (epochs.Length > 0 && !epochs.Contains(null))
            ? epochs
            : throw new InvalidDataException("The receipt's epoch certificates are malformed.");
    }

    public byte[] EncodeEpochs() => Epochs.Length == 0 ? [] : EpochCertificate.EncodePage(Epochs);

    /// <summary>Verifies the checkpoint, and returns the signers and their epoch. Their keys may be retired.</summary>
    /// <exception cref="InvalidDataException">
    /// The checkpoint is from another cluster, or lacks a quorum of valid signatures.
    /// </exception>
    public (ClusterInfo Epoch, ReplicaSet Signers) Verify(ClusterInfo trusted)
    {
        if (Note.Origin != LedgerCheckpoint.OriginOf(trusted.Id))
            throw new InvalidDataException(
                $"The receipt is from the log {Note.Origin}, but the trusted cluster's log is {LedgerCheckpoint.OriginOf(trusted.Id)}."
            );
        var epoch = trusted.GetEpoch(Epochs);
        var note = Digest.Of(Encoding.UTF8.GetBytes($"{Note}")); // with its signatures
        if (!epoch.CheckpointSigners.TryGet(note, out var signers))
        {
            signers = Note.FindSigners(epoch.Membership);
            epoch.CheckpointSigners.Set(note, signers);
        }

        return signers.Count >= epoch.Size.Quorum
            ? (epoch, signers)
            : throw new InvalidDataException(
                $"Only {signers.Count} members of epoch {epoch.Epoch} have signed it, and {epoch.Size.Quorum} must."
            );
    }
}
