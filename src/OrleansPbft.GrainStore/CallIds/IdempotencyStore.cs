using System.Buffers.Text;

namespace OrleansPbft.GrainStore;

/// <summary>Stores the outcome of each call that has an id, so that a client can retry the call safely.</summary>
/// <remarks>A call reads and writes one row. The <see cref="CallIdSweeper"/> deletes that row after it has expired.</remarks>
internal readonly struct IdempotencyStore(ServiceState state, Instant now)
{
    public const string Prefix = ExportedEntry.CallIdPrefix;
    public const string Rooms = ExportedEntry.RoomPrefix;
    public const int HashBytes = 16;

    /// <summary>The quota for the call ids of a client that is neither listed nor named.</summary>
    public const long MaxBytesOfStranger = 64 << 20;

    private const long MaxBytesOfUser = 16 << 20; // or of a signer
    private const long MaxFailureBytesOfUser = 1 << 20;
    private const int RoomsForFailures = 16; // of keys in the quota, and at least of users in that of a key
    private const int ReservesInQuota = 128;
    private const long MinReserveBytes = 128 << 10;
    private const int MaxSmallResultBytes = 1 << 10;
    private const int RoomPerId = 1000; // beside the result

    /// <summary>
    /// How long an id is kept. A faulty primary can hold back a request that was sent at the end of the retention, until
    /// its session expires. That primary can also stamp the first attempt early and the last one late.
    /// </summary>
    /// <remarks>
    /// The margin covers the default <see cref="ProtocolOptions.MaxTimestampSkew"/> and as much error of a replica's
    /// clock, at both ends. Replicas need not agree on that option, so no row may depend on it.
    /// </remarks>
    public static TimeSpan LifetimeOf(ProtocolOptions options) =>
        TimeSpan.FromSeconds(options.CallIdRetentionSeconds) + options.MaxSessionLifetime + TimeSpan.FromMinutes(2);

    /// <summary>Derives the key of an id. Each client, each of its users and each signer has ids of its own.</summary>
    /// <exception cref="OperationRejectedException">The id is empty or too long.</exception>
    public static string KeyOf(ClientId owner, GrainCall call, bool isSigned)
    {
        if (GrainCall.FindIdProblem(call.Id!) is { } problem)
            throw new OperationRejectedException(problem);
        var scope =
            isSigned ? "signed/"
            : call.User is { Name: var user } ? $"{user.Length}/{user}"
            : "/";
        return HashedKey(Prefix, owner, scope + call.Id);
    }

    public static string KeyOf(ReadOnlySpan<byte> hash) => Prefix + Base64Url.EncodeToString(hash);

    /// <summary>Returns the row of an id; null if the id is free.</summary>
    public SpentId? Find(string key) => FindStored(key) is { } spent && now < spent.ExpiresAt ? spent : null;

    /// <summary>Returns the row that the first of some keys has for the id of an unsigned call; null if none has one.</summary>
    public SpentId? FindOfAny(ClientId[] owners, GrainCall call)
    {
        foreach (var owner in owners)
        {
            if (Find(KeyOf(owner, call, isSigned: false)) is { } spent)
                return spent;
        }

        return null;
    }

    /// <summary>Keeps a key that both signs through a relay and calls directly from running one id in both ways.</summary>
    /// <remarks>The two kinds of row have other forms and lifetimes, so neither can answer for the other.</remarks>
    /// <exception cref="OperationRejectedException">The id has an outcome of that kind.</exception>
    public void RequireUnused(ClientId owner, GrainCall call, bool isSigned)
    {
        if (Find(KeyOf(owner, call, isSigned)) is not null)
            throw new OperationRejectedException(
                $"This key has used the id in a {(isSigned ? "signed call through a relay" : "direct call")}. Repeat it in that way to get its outcome."
            );
    }

    /// <summary>Spends a free id.</summary>
    public void Add(string key, SpentId spent)
    {
        Invariant.Require(TryFree(key), "an id is not spent again before it expires");
        Count(spent, +1);
        spent.Save(state, key);
    }

    /// <summary>Deletes the row of an id, if it has one. Returns false if that row has not expired.</summary>
    public bool TryFree(string key)
    {
        if (FindStored(key) is not { } spent)
            return true;
        if (spent.ExpiresAt > now)
            return false;
        state.Delete(key);
        Count(spent, -1);
        return true;
    }

    /// <summary>Checks the quota before the call, so that its result's size cannot decide whether it commits.</summary>
    /// <returns>The <see cref="SpentId.Room"/>.</returns>
    /// <exception cref="OperationRejectedException">The quota for call ids is used up.</exception>
    public string? RequireRoom(ClientId client, bool isListed)
    {
        if (isListed || ClientDirectory.Contains(state, client))
            return null;
        var room = $"{Rooms}{client}";
        return state.Get(Formats.Int64, room) < MaxBytesOfStranger
            ? room
            : throw new OperationRejectedException(
                $"This client's call ids occupy more than {MaxBytesOfStranger} bytes. To lift that limit, give the client a name with 'pbft grains roles set'."
            );
    }

    /// <inheritdoc cref="RequireRoom"/>
    public string RequireRoomOfSigner(ClientId signer)
    {
        var room = $"{Rooms}signed/{signer}";
        return state.Get(Formats.Int64, room) < MaxBytesOfUser
            ? room
            : throw new OperationRejectedException(
                $"This key's signed calls of the last 24 hours occupy more than {MaxBytesOfUser} bytes. Wait until some have expired."
            );
    }

    /// <summary>Charges a large result to its user's quota, or omits the result if that quota is used up.</summary>
    /// <remarks>Refusing the call instead would let a user undo a call depending on its result.</remarks>
    public SpentId LimitResult(SpentId spent, ClientId client, string? user)
    {
        if (user is null || spent.Room is not null || spent.Result.Length <= MaxSmallResultBytes)
            return spent;
        var room = HashedKey($"{Rooms}user/", client, user);
        return state.Get(Formats.Int64, room) < MaxBytesOfUser
            ? spent with
            {
                Room = room,
            }
            : spent with
            {
                Result = default,
                Kind = SpentIdKind.ResultDropped,
            };
    }

    /// <summary>Counts a failure in the rooms of its key and its user. Returns null if one of them is used up.</summary>
    /// <remarks>A call needs no rights to fail, so listed keys have this limit too. A user has at most a sixteenth of it.</remarks>
    public SpentId? LimitFailure(SpentId spent, ClientId client, string? user, ProtocolOptions options)
    {
        var maxBytes = options.MaxStateBytes / RoomsForFailures;
        // A client that is neither listed nor named has one quota for all outcomes.
        var room = spent.Room ?? $"{Rooms}failed/{client}";
        var roomOfUser = user is null ? null : HashedKey($"{Rooms}failed/user/", client, user);
        return
            state.Get(Formats.Int64, room) < maxBytes
            && (
                roomOfUser is null
                || state.Get(Formats.Int64, roomOfUser) < Math.Min(MaxFailureBytesOfUser, maxBytes / RoomsForFailures)
            )
            ? spent with
            {
                Room = room,
                SecondRoom = roomOfUser,
            }
            : null;
    }

    /// <summary>Returns the room for the ids of a member's deletions in a full state; null if it is used up.</summary>
    /// <remarks>An id can be larger than what its call frees, so without a limit such calls would grow a full state.</remarks>
    public string? FindReserve(string? member, ProtocolOptions options)
    {
        var room = $"{Rooms}full/{member}";
        return state.Get(Formats.Int64, room) < Math.Max(MinReserveBytes, options.MaxStateBytes / ReservesInQuota)
            ? room
            : null;
    }

    private static string HashedKey(string prefix, ClientId owner, string name)
    {
        var bytes = new byte[ClientId.Bytes + Encoding.UTF8.GetByteCount(name)];
        new WireWriter(bytes).WriteIdentifier(owner.Value);
        Encoding.UTF8.GetBytes(name, bytes.AsSpan(ClientId.Bytes));
        Span<byte> hash = stackalloc byte[Digest.Bytes];
        ContentDescriptor.Of(bytes).Digest.CopyTo(hash);
        return prefix + Base64Url.EncodeToString(hash[..HashBytes]);
    }

    private SpentId? FindStored(string key) => state.FindBytes(key) is { } stored ? SpentId.Read(stored) : null;

    private void Count(SpentId spent, int sign)
    {
        Count(spent.Room, sign * (spent.Result.Length + RoomPerId));
        Count(spent.SecondRoom, sign * (spent.Result.Length + RoomPerId));
    }

    private void Count(string? room, long bytes)
    {
        if (room is null)
            return;
        var used = state.Get(Formats.Int64, room) + bytes;
        Invariant.RequireAtLeast(used, 0, "each stored result counts towards its owner's room");
        if (used > 0)
            state.Put(room, used);
        else
            state.Delete(room);
    }
}
