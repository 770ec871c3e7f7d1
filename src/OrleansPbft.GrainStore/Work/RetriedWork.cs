namespace OrleansPbft.GrainStore;

/// <summary>
/// Lists the <em>retried work</em>: the work in the lanes that has a <see cref="ScheduledWork.LastError"/>. Unlike
/// <see cref="FailedWork"/>, it runs again by itself.
/// </summary>
internal sealed class RetriedWork(ServiceState state)
{
    private const int IdChars = 32;

    // The keys go on with the group, the id, a slash and the due time. The value is the key of the work.
    private const string Prefix = FairQueue.Prefix + "retried/";
    private const string Failing = "failing-";
    private const string Held = "held-";

    /// <summary>Names some work that fails although it is not held, with its error; null if there is none.</summary>
    public string? Example =>
        Read(Failing, from: "").FirstOrDefault() is { } work ? $"{work.Title()}: {work.LastError}" : null;

    /// <summary>Identifies the work through all its attempts.</summary>
    public static string IdOf(ScheduledWork work) => Digest.Of(Encoding.UTF8.GetBytes(work.SortKey)).ToHex()[..IdChars];

    public static bool IsId(string? text) => text?.Length == IdChars && text.All(char.IsAsciiHexDigitLower);

    /// <summary>What to pass to <see cref="After"/> for the work that follows this one.</summary>
    public static string CursorOf(ScheduledWork work) => (work.Hold is null ? Failing : Held) + IdOf(work);

    public static bool IsCursor(string text) =>
        text.StartsWith(Failing, StringComparison.Ordinal) || text.StartsWith(Held, StringComparison.Ordinal);

    /// <param name="cursor">Empty for all work.</param>
    public IEnumerable<ScheduledWork> After(string cursor) => Read("", from: cursor + (char)('/' + 1));

    public ScheduledWork? Find(string id) =>
        Read($"{Failing}{id}/", from: "").Concat(Read($"{Held}{id}/", from: "")).FirstOrDefault();

    /// <param name="row">The key under which the work is stored.</param>
    public void OnListed(ScheduledWork work, string row)
    {
        if (work.LastError is not null)
            state.Put(KeyOf(work), row);
    }

    public void OnUnlisted(ScheduledWork work)
    {
        if (work.LastError is not null)
            state.DeleteExisting(KeyOf(work), "retried work is indexed by its id");
    }

    private static string KeyOf(ScheduledWork work) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{CursorOf(work)}/{work.Due}");

    private IEnumerable<ScheduledWork> Read(string prefix, string from) =>
        state
            .Keys(Prefix + prefix, from)
            .Select(key => state.Get(Formats.Text, Prefix + prefix + key)!)
            .Select(row => state.GetExisting(ScheduledWork.Format, row, "retried work is stored"));
}
