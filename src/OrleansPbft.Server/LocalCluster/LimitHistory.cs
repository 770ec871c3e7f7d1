namespace OrleansPbft.Server;

/// <summary>
/// Records a local cluster's size limits and format version, and the sequence number of each change. These options
/// influence results, so a replay must execute each batch with the values that applied to that batch.
/// </summary>
/// <remarks>The file has a line for each change: sequence number, MaxStateMiB, LedgerMiB and FormatVersion.</remarks>
internal sealed class LimitHistory
{
    public const string FileName = "limits";

    private readonly IJournalStorage _directory;
    private readonly ProtocolOptions _current;
    private readonly List<(long From, ProtocolOptions Options)> _changes;

    /// <param name="current">The options of this start.</param>
    /// <exception cref="JournalMismatchException">The file is malformed, or has a newer format version.</exception>
    public LimitHistory(IJournalStorage directory, ProtocolOptions current)
    {
        _directory = directory;
        _current = current;
        var lines = (directory.ReadText(FileName) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);
        _changes = [.. lines.Select(Parse)];
        if (_changes is [.., var (_, last)] && last.FormatVersion > current.FormatVersion)
        {
            var advice = FormatVersions.FindUnsupported(last)
                ?? $"The version cannot be lowered. Set Pbft:FormatVersion to {last.FormatVersion}.";
            throw new JournalMismatchException(
                $"The cluster in {directory.Name} has FormatVersion {last.FormatVersion}. Nothing was changed. {advice}"
            );
        }
    }

    /// <summary>The values with which the file ends; null if there is no file.</summary>
    public ProtocolOptions? Last => _changes is [.., var (_, last)] ? last : null;

    /// <summary>True if the file ends with the values of this start.</summary>
    public bool IsCurrent => Last == _current;

    /// <summary>Throws if the journals have batches, and a lost file leaves open which version they have.</summary>
    /// <param name="highest">The highest sequence number in any journal.</param>
    public void RequireVersionOf(SequenceNumber highest)
    {
        if (_changes.Count == 0 && highest > SequenceNumber.Zero && _current.FormatVersion != FormatVersions.Oldest)
        {
            throw new JournalMismatchException(
                $"The file '{FileName}' in {_directory.Name} is missing, so the FormatVersion of the journals is unknown. Nothing was changed. "
                    + "Put the file back. If the cluster has only ever had version 1, you can instead start it once with Pbft:FormatVersion=1."
            );
        }
    }

    /// <summary>Returns the options for a batch. The first line also applies to all earlier batches.</summary>
    public ProtocolOptions At(SequenceNumber sequence) =>
        _changes.Count == 0
            ? _current
            : _changes[Math.Max(0, _changes.FindLastIndex(change => change.From <= sequence.Value))].Options;

    /// <summary>Durably records that the values of this start apply from a batch on that no replica has seen yet.</summary>
    public void Append(SequenceNumber from)
    {
        _changes.Add((from.Value, _current));
        var lines = _changes.Select(static change =>
            $"{change.From} {change.Options.MaxStateMiB} {change.Options.LedgerMiB} {change.Options.FormatVersion}\n"
        );
        _directory.WriteText(FileName, string.Concat(lines));
    }

    private (long From, ProtocolOptions Options) Parse(string line) =>
        line.Split(' ') is { Length: 4 } words
        && long.TryParse(words[0], CultureInfo.InvariantCulture, out var from)
        && int.TryParse(words[1], CultureInfo.InvariantCulture, out var state)
        && int.TryParse(words[2], CultureInfo.InvariantCulture, out var ledger)
        && int.TryParse(words[3], CultureInfo.InvariantCulture, out var version)
            ? (from, _current with { MaxStateMiB = state, LedgerMiB = ledger, FormatVersion = version })
            : throw new JournalMismatchException(
                $"The file '{FileName}' in {_directory.Name} is damaged. Each line must have a sequence number, MaxStateMiB, LedgerMiB and FormatVersion. Nothing was changed."
            );
}
