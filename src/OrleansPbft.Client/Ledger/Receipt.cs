using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>
/// Proves to anybody who knows the cluster that a client made a call, when, and with which result. Its text is a C2SP
/// <c>tlog-proof</c> (docs/reference/ledger-format.md).
/// </summary>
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
        (Index, Leaf, Body, Path, Checkpoint) = (index, leaf, body, path, checkpoint);
    }

    /// <summary>The place in the ledger of the entry that it claims to prove.</summary>
    public long Index { get; }

    internal LedgerLeaf Leaf { get; }

    /// <summary>Empty if it was erased or withheld.</summary>
    internal ReadOnlyMemory<byte> Body { get; }

    internal Digest[] Path { get; }

    internal CertifiedCheckpoint Checkpoint { get; }

    /// <summary>Reads and verifies the text of a receipt. It needs no network.</summary>
    /// <param name="text">What <see cref="ToString"/> wrote.</param>
    /// <param name="trusted">
    /// The cluster, from a source that you trust: its founding document or any later cluster file
    /// (<see cref="ClusterInfo.LoadAsync"/>). At most f voting keys of each epoch that it covers may ever be stolen.
    /// </param>
    /// <returns>What is proven.</returns>
    /// <exception cref="InvalidDataException">It proves nothing. The message says what is wrong.</exception>
    public static VerifiedReceipt Verify(string text, ClusterInfo trusted) => Parse(text).Verify(trusted);

    /// <summary>Reads the text of a receipt, without verifying it.</summary>
    /// <exception cref="InvalidDataException">It is malformed. The message says how.</exception>
    public static Receipt Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        if (!IsReceipt(text))
            throw new InvalidDataException(
                $"It is no receipt that this build of OrleansPbft reads: it does not begin with {Format}."
            );
        var lines = NoteEncoding.SplitLines(text);
        var end = Array.IndexOf(lines, "");
        if (
            lines is not [Format, var extra, var index, ..]
            || !extra.StartsWith(ExtraField, StringComparison.Ordinal)
            || !index.StartsWith(IndexField, StringComparison.Ordinal)
            || end < 0
        )
            throw new InvalidDataException("It is cut off, or lacks its lines 'extra' and 'index', or its checkpoint.");
        var bytes = NoteEncoding.ReadBase64(extra[ExtraField.Length..], "extra data");
        var reader = new WireReader(bytes);
        var leaf = LedgerLeaf.Read(ref reader);
        if (!reader.TryReadLength(out var length) || !reader.TryReadBytes(length, out var body))
            throw new InvalidDataException("Its call is cut off.");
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
    /// <inheritdoc cref="Verify(string, ClusterInfo)"/>
    public VerifiedReceipt Verify(ClusterInfo trusted)
    {
        ArgumentNullException.ThrowIfNull(trusted);
        var (epoch, signers) = Checkpoint.Verify(trusted);
        if (MerkleLog.ComputeRoot(Leaf.Hash, Index, Checkpoint.Note.Size, Path) != Checkpoint.Note.Root)
            throw new InvalidDataException(
                "Its entry is not in the ledger that was signed. Its client, time, index or inclusion proof was changed."
            );
        return new(LedgerEntry.Of(Index, Leaf, Body), trusted.Id, epoch.Epoch, epoch.NamesOf(signers))
        {
            ClientName = epoch.Configuration?.Clients.FirstOrDefault(one => one.Key.ClientId == Leaf.Client).Name,
        };
    }

    /// <summary>
    /// Its text, which is to be saved as UTF-8, by custom in a file that ends with <c>.tlog-proof</c>.
    /// </summary>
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

    internal static bool IsReceipt(string text) => text.StartsWith(Format, StringComparison.Ordinal);

    internal Receipt WithBody(ReadOnlyMemory<byte> body) => new(Index, Leaf, body, Path, Checkpoint);
}

/// <summary>What a receipt proves. It prints as sentences.</summary>
/// <param name="Entry">Who called what, when, and with which result.</param>
/// <param name="Cluster">The cluster that executed it.</param>
/// <param name="Epoch">The epoch whose members signed the receipt. The call may be older.</param>
/// <param name="Signers">The names of those members, a quorum or more.</param>
public sealed record VerifiedReceipt(LedgerEntry Entry, ClusterId Cluster, long Epoch, IReadOnlyList<string> Signers)
{
    /// <summary>The client's name in the cluster file; null if it has none there.</summary>
    public string? ClientName { get; init; }

    /// <summary>Says what is proven, in several lines.</summary>
    public override string ToString()
    {
        var client = ClientName is null ? $"{Entry.Client}" : $"{Entry.Client} ({ClientName})";
        var what = Entry.Call is { } call
            ? $"called\n  {call.OperationText}\nThe result was\n  {call.ResultText}"
            : "made a call.\nThe receipt does not say which one: that was erased, or withheld from whoever got it.";
        return $"At {Entry.TimeText}, the client {client} {what}\n"
            + $"This is entry {Entry.Index} in the ledger of the cluster {Cluster}.\n"
            + $"It is signed by a quorum of epoch {Epoch}: {string.Join(", ", Signers)}.";
    }
}

/// <summary>
/// A checkpoint of the ledger, with the certificates of all epochs before the one whose members signed it.
/// </summary>
internal sealed record CertifiedCheckpoint(LedgerCheckpoint Note, EpochCertificate[] Epochs)
{
    /// <exception cref="InvalidDataException">The bytes are not what <see cref="EncodeEpochs"/> writes.</exception>
    public static EpochCertificate[] DecodeEpochs(ReadOnlySpan<byte> json)
    {
        var epochs = json.IsEmpty ? [] : EpochCertificate.DecodePage(json);
        return json.IsEmpty || (epochs.Length > 0 && !epochs.Contains(null))
            ? epochs
            : throw new InvalidDataException("Its certificates of epochs are malformed.");
    }

    public byte[] EncodeEpochs() => Epochs.Length == 0 ? [] : EpochCertificate.EncodePage(Epochs);

    /// <summary>Returns the epoch, and those of its replicas that have signed.</summary>
    /// <exception cref="InvalidDataException">It is of another cluster, or they are no quorum.</exception>
    public (ClusterInfo Epoch, ReplicaSet Signers) Verify(ClusterInfo trusted)
    {
        if (Note.Origin != LedgerCheckpoint.OriginOf(trusted.Id))
            throw new InvalidDataException(
                $"It is from the log {Note.Origin}, and the trusted cluster's is {LedgerCheckpoint.OriginOf(trusted.Id)}."
            );
        var epoch = trusted.GetEpoch(Epochs);
        var signers = Note.FindSigners(epoch.Membership);
        return signers.Count >= epoch.Cluster.Quorum
            ? (epoch, signers)
            : throw new InvalidDataException(
                $"Only {signers.Count} members of epoch {epoch.Epoch} have signed it, and {epoch.Cluster.Quorum} must."
            );
    }
}
