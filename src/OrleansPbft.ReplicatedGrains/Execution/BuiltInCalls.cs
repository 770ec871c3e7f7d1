using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers the calls of <see cref="GrainCall"/> that name no grain: keys, states, events and roles.</summary>
/// <param name="transaction">Without a caller, it is this replica's operator, who may read everything.</param>
/// <param name="authority">The clients that may give names and roles.</param>
internal sealed class BuiltInCalls(GrainTransaction transaction, ImmutableArray<ClientId> authority)
{
    private readonly ClientDirectory _clients = new(transaction.State);

    /// <exception cref="OperationRejectedException">There is no such call, or its arguments are wrong.</exception>
    /// <exception cref="UnauthorizedAccessException">The caller may not make it.</exception>
    public byte[] Run(GrainCall call, bool isOrdered) =>
        call.Call switch
        {
            nameof(GrainCall.ListKeys) => Write(
                GrainRecord.ListKeys(
                    transaction.State,
                    RequireReadable(call, GrainData.Keys),
                    Argument<string?>(call, 1),
                    Argument<int>(call, 2)
                )
            ),
            nameof(GrainCall.Exists) => Write(
                transaction.State.Contains(PathIn(call, RequireReadable(call, GrainData.Keys, hasKey: true)).ToString())
            ),
            nameof(GrainCall.GetState) => GetState(call, RequireReadable(call, GrainData.State, hasKey: true)),
            nameof(GrainCall.ReadEvents) => Write(
                ReadEvents(
                    call,
                    RequireReadable(call, GrainData.Events, hasKey: Argument<string?>(call, 1) is not null)
                )
            ),
            nameof(GrainCall.LatestEvent) => Write(
                new EventLog(transaction.State, RequireReadable(call, GrainData.Events).Name).Latest
            ),
            nameof(GrainCall.WhoAmI) => Write(transaction.CallerInfo),
            nameof(GrainCall.ListClients) => Write(RequireAuthority().List(Required<string>(call, 0))),
            nameof(GrainCall.SetRoles) or nameof(GrainCall.RemoveRoles) => isOrdered
                ? ChangeRoles(call)
                : throw new OperationRejectedException($"{call.Call} is not read-only."),
            _ => throw new OperationRejectedException("The call names no grain."),
        };

    private static byte[] Write<T>(T value) => ServiceJson.Encode(value);

    private static T? Argument<T>(GrainCall call, int index)
    {
        try
        {
            return index < call.Args.Length
                ? call.Args[index].Deserialize<T>(GrainClient.Json)
                : throw Malformed(call, index);
        }
        catch (Exception problem) when (problem is JsonException or InvalidOperationException)
        {
            throw Malformed(call, index); // its message may differ between runtimes
        }
    }

    private static T Required<T>(GrainCall call, int index) => Argument<T>(call, index) ?? throw Malformed(call, index);

    private static OperationRejectedException Malformed(GrainCall call, int index) =>
        new($"Argument {index + 1} of {call.Call} is missing or malformed.");

    private static GrainPath PathIn(GrainCall call, GrainClass grain) =>
        new(grain.Name, grain.Interface.Normalize(Required<string>(call, 1)));

    private GrainClass RequireReadable(GrainCall call, GrainData data, bool hasKey = false)
    {
        var grain = transaction.Classes.Get(Required<string>(call, 0));
        return
            transaction.Caller is not { } caller
            || grain.AllowsRead(data, transaction.CallerInfo, hasKey ? PathIn(call, grain).Key : null)
            ? grain
            : throw new UnauthorizedAccessException(grain.DescribeRefusal(data, caller));
    }

    private ClientDirectory RequireAuthority() =>
        transaction.Caller is not { } caller || authority.Contains(caller)
            ? _clients
            : throw new UnauthorizedAccessException(
                authority.IsEmpty
                    ? "This cluster was founded without a role authority, so nobody can have roles. Found one with Pbft:RoleAuthority, or with 'keys init --role-authority'."
                    : $"Only the role authority ({string.Join(", ", authority)}) may list and change roles, and the client {caller} is not it."
            );

    private byte[] ChangeRoles(GrainCall call)
    {
        var clients = RequireAuthority();
        if (!ClientId.TryParse(Required<string>(call, 0), out var client))
            throw new OperationRejectedException("A client's id has 32 hexadecimal digits.");
        if (call.Call == nameof(GrainCall.SetRoles))
            clients.Set(client, Required<string>(call, 1), Required<string[]>(call, 2));
        else
            clients.Remove(client);
        return Write(clients.Find(client));
    }

    private EventPage ReadEvents(GrainCall call, GrainClass grain) =>
        new EventLog(transaction.State, grain.Name).Read(
            Argument<string?>(call, 1) is null ? null : PathIn(call, grain).Key,
            Argument<EventPosition?>(call, 2)
        );

    /// <summary>The grain's record with names for ids and counts for collections; null if it has none.</summary>
    private byte[] GetState(GrainCall call, GrainClass grain)
    {
        if (transaction.State.FindJson(PathIn(call, grain).ToString()) is not { } stored)
            return Write<object?>(null);
        var members = new GrainRecord(stored)
            .Members.Where(member => !grain.RetiredStates.Contains(member.Name.TrimEnd('/')))
            .Select(member => (member.Name.TrimEnd('/'), WithNames(grain, member.Name, member.Json)));
        return GrainRecord.ToJson([.. members]);
    }

    private ReadOnlyMemory<byte> WithNames(GrainClass grain, string name, ReadOnlyMemory<byte> json)
    {
        var facet = Array.Find(grain.Facets, one => one.Member == name);
        if (facet?.IsCollection == true)
            return JsonSerializer.SerializeToUtf8Bytes(
                new { CollectionHeader.Parse(json.Span).Count },
                GrainClient.Json
            );
        var codec = facet?.Codec ?? grain.Fields;
        var value = transaction.Reader.ReadAll(codec, json.Span, "The state");
        if (facet is null)
        {
            var holder = RuntimeHelpers.GetUninitializedObject(grain.Type);
            grain.Fields.Members.Assign(holder, (object?[])value!);
            value = holder;
        }

        return ValueWriter.ToBytes(codec, value, "The state");
    }
}
