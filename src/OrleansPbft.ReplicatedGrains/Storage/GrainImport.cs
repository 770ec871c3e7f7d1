using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Builds the initial state of the grains from the lines of an export, which may be in any order. Each line is one key
/// and value of the replicated state.
/// </summary>
/// <remarks>
/// The import checks that the grain classes can read everything that it accepts. Indexes are rebuilt. Events and the
/// stored results of idempotent calls are left out.
/// </remarks>
internal sealed class GrainImport(GrainClasses classes, OrderedStore store, ProtocolOptions options)
{
    private static readonly string[] Derived =
    [
        "~client-name/",
        "~reminder/",
        Subscriptions.ByStream,
        "~outbox-for/",
        "~outbox-count/",
        "~event-of/",
        "~events/",
        "~room/",
        "~old/",
        "~feed",
        Reminders.PollKey,
        WorkLanes.Prefix,
    ];
    private static readonly string[] History = ["~event/", "~call/"];

    private readonly ServiceState _state = new(store);
    private readonly List<byte[]> _hidden = [];

    /// <summary>How many events and stored results of idempotent calls were left out.</summary>
    public long LeftOut { get; private set; }

    public long Grains { get; private set; }

    /// <summary>How many named clients were imported.</summary>
    public long Clients { get; private set; }

    /// <summary>The first pass: writes the key and value of one line to the store.</summary>
    /// <exception cref="InvalidDataException">The line cannot be imported.</exception>
    public void Write(Row entry)
    {
        var text = Encoding.UTF8.GetString(entry.KeySpan);
        if (Derived.Any(prefix => text.StartsWith(prefix, StringComparison.Ordinal)))
            return; // derived data is rebuilt from the other lines
        if (entry.KeySpan is [OrderedStore.HiddenMark, _, ..])
            _hidden.Add(entry.KeySpan[1..].ToArray());
        else if (store.Find(entry.KeySpan) is not null)
            throw new InvalidDataException($"An earlier line has the same key, {text}.");
        else if (entry.KeySpan is [ServiceState.FurtherPart, _, ..])
            store.Put(entry.KeySpan, entry.Value.Span);
        else if (
            KeyOf(entry) is var key
            && (!key.StartsWith('~') || key.StartsWith(CollectionHeader.Entries, StringComparison.Ordinal))
        )
            _state.PutJson(key, entry.Value.Span);
        else
            WriteReserved(key, entry.Value.Span);
    }

    /// <summary>
    /// Deletes the leftover entries of cleared collections. A large collection is deleted gradually, so an export can
    /// still contain such entries.
    /// </summary>
    public void EndWriting() => _hidden.ForEach(prefix => store.DeletePrefix(prefix));

    /// <summary>The second pass: checks that the grain classes can read the data of a line.</summary>
    /// <inheritdoc cref="Write" path="/exception"/>
    public void Check(Row entry)
    {
        if (entry.KeySpan is [OrderedStore.HiddenMark, ..] or [ServiceState.FurtherPart, ..])
            return;
        var key = KeyOf(entry);
        using var transaction = new GrainTransaction(classes, _state, operation: null, caller: null, budget: null);
        var check = new StoredStateCheck(transaction, options, remedy: "");
        var problem =
            key.StartsWith(Reminders.ByTime, StringComparison.Ordinal)
                ? check.FindLoss(ServiceJson.Decode<ScheduledWork>(entry.Value.Span))
            : key.StartsWith(Subscriptions.ByGrain, StringComparison.Ordinal)
            && Subscriptions.Parse(key) is var (grain, stream)
                ? check.FindLoss(grain, new Subscriptions(_state).Find(stream, grain)!)
            : !key.StartsWith('~')
                ? FindProblem(
                    check,
                    GrainPath.Parse(key)
                        ?? throw new InvalidDataException(
                            "Its key must be a grain type, a slash and the grain's key, such as Account/alice."
                        )
                )
            : CollectionHeader.Locate(key) is var (owner, name, id, _) && _state.FindJson(key) is { } json
                ? FindProblem(check, owner, name, id, key, json)
            : null;
        if (problem is not null)
            throw new InvalidDataException($"{key} cannot be read: {problem}");
    }

    private static string KeyOf(Row entry) =>
        Utf8.IsValid(entry.KeySpan)
            ? Encoding.UTF8.GetString(entry.KeySpan)
            : throw new InvalidDataException("Its key is not UTF-8.");

    private void WriteReserved(string key, ReadOnlySpan<byte> json)
    {
        bool Begins(string prefix) => key.StartsWith(prefix, StringComparison.Ordinal);
        if (json.SequenceEqual("null"u8))
            throw new InvalidDataException("Its json is null.");
        if (Begins(ClientDirectory.ById))
        {
            var client = ServiceJson.Decode<ClientInfo>(json);
            var id = ClientId.TryParse(client.Id, out var parsed)
                ? parsed
                : throw new InvalidDataException("A client's id has 32 hexadecimal digits.");
            new ClientDirectory(_state).Set(id, client.Name, [.. client.Roles]);
            new ClientDirectory(_state).AllowUsers(id, client.Users);
            Clients++;
        }
        else if (Begins(Subscriptions.ByGrain) && Subscriptions.Parse(key) is var (grain, stream))
            new Subscriptions(_state).Set(stream, grain, ServiceJson.Decode<Subscription>(json));
        else if (Begins(Reminders.ByTime) && ServiceJson.Decode<ScheduledWork>(json) is Reminder reminder)
            new Reminders(_state).Set(
                reminder.IsValid
                    ? reminder
                    : throw new InvalidDataException("The reminder's name or times are out of range.")
            );
        else if (Begins(Reminders.ByTime) || Begins(OutboxStore.ById))
            throw new InvalidDataException(
                "It is work that was under way. Export again once that has ended, use 'cluster recover', or delete the line to give it up."
            );
        else if (History.Any(Begins))
            LeftOut++;
        else
            throw new InvalidDataException("No grain's key begins with a tilde.");
    }

    private string? FindProblem(StoredStateCheck check, GrainPath path)
    {
        var json = _state.FindJson($"{path}")!.Value;
        if (
            JsonElement.Parse(json.Span) is not { ValueKind: JsonValueKind.Object } members
            || members.GetPropertyCount() == 0
        )
            return "its json must be an object with the grain's $fields, or its states by name.";
        Grains++;
        var record = new GrainRecord(json);
        foreach (var (member, value) in record.Members.Where(static stored => stored.Name.EndsWith('/')))
        {
            var header = CollectionHeader.Parse(value.Span);
            if (
                header
                    is not { Id: > 0 and <= WireLimits.MaxNumber, Count: > 0, Head: >= 0 and <= WireLimits.MaxNumber }
                || _state.Keys(header.PrefixIn(path, member[..^1])).Count() != header.Count
            )
                return $"'{member}' must be [id, count, 0], with the id and the number of its entries.";
            // New collections take their ids from the store's revision counter. Advance it, so that this id is not
            // reused.
            store.Revision = Math.Max(store.Revision, header.Id);
        }

        return check.FindLoss(path, record, readsEntries: false);
    }

    private string? FindProblem(
        StoredStateCheck check,
        GrainPath owner,
        string name,
        long id,
        string key,
        ReadOnlyMemory<byte> json
    ) =>
        new GrainRecord(_state.FindJson($"{owner}")).Find(CollectionHeader.MemberOf(name)) is { } stored
        && CollectionHeader.Parse(stored.Span) is var header
        && header.Id == id
            ? check.FindLoss(owner, name, header, key, json)
            : $"the line of {owner} has no collection '{name}' with the id {id}.";
}
