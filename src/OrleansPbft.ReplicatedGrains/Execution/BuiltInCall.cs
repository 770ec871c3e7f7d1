using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A built-in call, which runs no grain method. Such calls read the data of grains, and manage the roles of clients.
/// </summary>
/// <param name="transaction">
/// The running transaction. If it has no caller, it acts for this replica's operator, who may read everything.
/// </param>
internal sealed class BuiltInCall(GrainTransaction transaction, GrainCall call)
{
    private readonly RoleCalls _roles = new(transaction);

    public GrainTransaction Transaction => transaction;

    public string Name => call.Call;

    /// <summary>The class that the first argument names.</summary>
    public GrainClass Class => field ??= transaction.Classes.Get(Required<string>(0));

    /// <summary>The grain that the first two arguments name.</summary>
    public GrainPath Path => new(Class.Name, Class.Interface.Normalize(Required<string>(1)));

    /// <summary>False in a read that is not ordered, and in a signed call.</summary>
    public bool MayWrite => transaction is { Kind: InvocationKind.Ordered, Relay: null };

    /// <exception cref="OperationRejectedException">There is no such call, or its arguments are wrong.</exception>
    /// <exception cref="UnauthorizedAccessException">The caller is not allowed to make this call.</exception>
    public byte[] Run() =>
        call.Call switch
        {
            nameof(GrainCall.ListKeys) => Write(
                GrainRecord.ListKeys(
                    transaction.State,
                    RequireReadable(GrainData.Keys),
                    Argument<string?>(1),
                    Argument<int>(2)
                )
            ),
            nameof(GrainCall.Exists) => Write(
                transaction.State.Contains($"{RequireReadable(GrainData.Keys, hasKey: true).Name}/{Path.Key}")
            ),
            nameof(GrainCall.GetState) => new StateQuery(this).Get(),
            nameof(GrainCall.ReadState) => Write(new StateQuery(this).GetPart(Argument<int>(2), Argument<string?>(3))),
            nameof(GrainCall.ListStates) => ListStates(),
            nameof(GrainCall.ReadEntries) => Write(ReadEntries()),
            nameof(GrainCall.ReadHistory) when Required<string>(0) == RoleCalls.HistorySubject => HistoryJson.Encode(
                _roles.ReadHistory(Required<string>(1), Required<HistoryQuery>(2))
            ),
            nameof(GrainCall.WhoAmI) => Write(transaction.CallerInfo),
            nameof(GrainCall.CheckSigner) => Write(_roles.CheckSigner(Required<string>(0))),
            nameof(GrainCall.ListClients) => Write(_roles.List(Required<string>(0))),
            nameof(GrainCall.SetRoles) when MayWrite => Write(
                _roles.SetRoles(
                    Required<string>(0),
                    Required<string>(1),
                    Required<string[]>(2),
                    isRelayed: IsSet(3),
                    movesUser: IsSet(4)
                )
            ),
            nameof(GrainCall.AllowUsers) when MayWrite => Write(
                _roles.AllowUsers(Required<string>(0), Argument<UserGrant?>(1))
            ),
            nameof(GrainCall.RemoveRoles) when MayWrite => Write(_roles.RemoveRoles(Required<string>(0))),
            _ => transaction
                .Features.Select(feature => feature.TryAnswer(this))
                .FirstOrDefault(static result => result is not null)
                ?? throw new OperationRejectedException(
                    MayWrite ? "The call names no grain." : $"{call.Call} is not read-only."
                ),
        };

    public T? Argument<T>(int index)
    {
        try
        {
            return index < call.Args.Length && call.Args[index].Name is null
                ? ServiceJson.Decode<T>(call.Args[index].Json.Span)
                : throw Malformed(index);
        }
        catch (Exception problem) when (problem is JsonException or InvalidOperationException)
        {
            throw Malformed(index); // the original message may differ between .NET versions
        }
    }

    /// <summary>Reads a flag that callers may leave out.</summary>
    public bool IsSet(int index) => index < call.Args.Length && Argument<bool>(index);

    public T Required<T>(int index) => Argument<T>(index) ?? throw Malformed(index);

    public OperationRejectedException Malformed(int index) =>
        new($"Argument {index + 1} of {call.Call} is missing or malformed.");

    public GrainClass RequireReadable(GrainData data, bool hasKey = false) =>
        RequireReadable(Class, data, hasKey ? Path.Key : null);

    public GrainClass RequireReadable(GrainClass grain, GrainData data, string? key) =>
        transaction.Caller is null || transaction.Owners.AllowsRead(grain, data, transaction.CallerInfo, key)
            ? grain
            : throw Refuse(grain, data, key);

    /// <summary>Finds the parts of a key's past in which the caller may read some data of the <see cref="Class"/>.</summary>
    public Tenure[] FindTenures(GrainData data, string? key) =>
        transaction.Caller is null
            ? Tenure.Always
            : transaction.Owners.FindTenures(Class, data, transaction.CallerInfo, key);

    /// <summary>Creates the refusal of a read, or throws a passing error if the caller may turn out to be an owner.</summary>
    public UnauthorizedAccessException Refuse(GrainClass grain, GrainData data, string? key)
    {
        transaction.Owners.RequireComputed(grain, data, transaction.CallerInfo, key);
        return new(grain.DescribeRefusal(data, key, transaction.DescribeReader(transaction.Caller!.Value)));
    }

    private static byte[] Write<T>(T value) => ServiceJson.Encode(value);

    private EntryPageDocument ReadEntries()
    {
        var grain = RequireReadable(GrainData.State, hasKey: true);
        var query = Required<EntryQuery>(2);
        if (query.Collection == GrainFacet.Journal) // it tells more than the current state does
            RequireReadable(GrainData.Events, hasKey: true);
        return new CollectionReader(transaction, grain, Path, query).Read();
    }

    private byte[] ListStates()
    {
        var (prefix, states) = ($"{RequireReadable(GrainData.Keys).Name}/", new StateQuery(this, isOfCopy: IsSet(3)));
        var keys = KeyPages.List(transaction.State, prefix, Argument<string?>(1), Argument<int>(2), states.TryAdd);
        return states.Complete(keys.Next, unindexed: 0);
    }
}
