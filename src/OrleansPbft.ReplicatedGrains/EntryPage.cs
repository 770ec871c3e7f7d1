namespace OrleansPbft;

/// <summary>One page of a durable collection, on which f + 1 replicas agree.</summary>
/// <typeparam name="TEntry">The type of the elements; for a dictionary, a <see cref="KeyValuePair{TKey, TValue}"/>.</typeparam>
public sealed class EntryPage<TEntry>
{
    private readonly TEntry[]? _entries;

    internal EntryPage(EntryPageDocument page, Codec codec, ValueReader reader)
    {
        Next = page.Next;
        Problem = page.Problem;
        try
        {
            _entries = page.Entries?.Select(entry => (TEntry)reader.ReadAll(codec, entry, "An entry")!).ToArray();
        }
        catch (Exception failure) // reading may run the application's code, such as GetHashCode
        {
            throw new PbftResultUnreadableException(
                $"The entries do not fit the type {TypeNames.Describe(codec.Type)}. Those of a dictionary are KeyValuePairs. {failure.Message}",
                failure
            );
        }
    }

    /// <summary>The entries, in the range's order. A page of large entries may be shorter than its limit.</summary>
    /// <exception cref="InvalidOperationException">The page has a <see cref="Problem"/>.</exception>
    public IReadOnlyList<TEntry> Entries => _entries ?? throw new InvalidOperationException(Problem);

    /// <summary>What to pass as <c>after</c> for the next page; null if this is the last page.</summary>
    public string? Next { get; }

    /// <summary>
    /// Null, unless this page stands for one entry that is larger than 100 KiB, or that its class cannot load.
    /// <see cref="Next"/> then skips that entry.
    /// </summary>
    public string? Problem { get; }
}
