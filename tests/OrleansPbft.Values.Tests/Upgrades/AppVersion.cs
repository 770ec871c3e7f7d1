using System.Collections.Immutable;

namespace OrleansPbft.Values.Tests.Upgrades;

internal enum StoreKind
{
    Fields,

    /// <summary>An injected <c>IPersistentState</c>.</summary>
    State,

    /// <summary>The state of <see cref="ReplicatedGrain{TState}"/>.</summary>
    InheritedState,

    /// <summary>The state of a journaled grain. Each event adds 1 to each of its members.</summary>
    JournalState,
    Journal,
    List,
    Dictionary,
}

/// <summary>A place in which a grain keeps members: once, or in a collection once for each entry.</summary>
internal sealed record Store(string Name, StoreKind Kind)
{
    public static Store Fields { get; } = new("fields", StoreKind.Fields);

    public bool IsCollection => Kind is StoreKind.Journal or StoreKind.List or StoreKind.Dictionary;

    /// <summary>Only such a store can come and go, because the base class stays.</summary>
    public bool IsInjected => Kind is StoreKind.State or StoreKind.List or StoreKind.Dictionary;

    public override string ToString() => $"{Kind} {Name}";
}

/// <summary>A field or property of the type <see langword="long"/>.</summary>
/// <param name="Id">Identifies the member in all versions. With <paramref name="HasId"/> it is the <c>[Id]</c>.</param>
/// <param name="Default">The value of its initializer.</param>
/// <param name="IsOriginal">True if the first version has the member.</param>
internal sealed record Member(int Id, string Name, Store Store, long Default, bool HasId, bool IsOriginal)
{
    public bool IsAssignable => !Store.IsCollection && Store.Kind != StoreKind.JournalState;

    public override string ToString() => $"member {Id} of {Store} (default {Default})";
}

/// <summary>An <c>OnActivateAsync</c> that assigns a value to a member.</summary>
internal sealed record Activation(int Member, long Value);

/// <summary>An indexed property, whose getter multiplies a member by a factor.</summary>
internal sealed record GrainIndex(string Name, int Member, int Factor);

/// <summary>
/// A migration that computes members from others, which are retired, or a member from itself. It doubles each value and
/// adds its own number, so that a missing, repeated or reordered run shows.
/// </summary>
/// <param name="Moves">The sources have one store, and so have the targets.</param>
/// <param name="IsBroken">True if it throws after its changes: for the grain "a", or else for each second page.</param>
internal sealed record Migration(int Number, ImmutableList<(Member From, int To)> Moves, bool IsBroken)
{
    public Store Source => Moves[0].From.Store;

    /// <summary>A page has one entry.</summary>
    public bool IsPaged => Source.IsCollection;

    /// <summary>True if it reads a retired state or collection, and false if it reads one member.</summary>
    public bool ReadsStore { get; init; }

    public override string ToString() =>
        $"{Number}{(IsBroken ? " (broken)" : "")}: {string.Join(", ", Moves.Select(static move => $"{move.From} to {move.To}"))}";
}

/// <summary>One version of an application, which has one class of grains.</summary>
internal sealed record AppVersion(int Seed, int Number)
{
    public ImmutableList<Member> Members { get; init; } = [];

    /// <summary>The members that this or an earlier version has retired, alone or with their store.</summary>
    public ImmutableList<Member> Retired { get; init; } = [];

    public ImmutableList<GrainIndex> Indexes { get; init; } = [];

    public ImmutableList<Migration> Migrations { get; init; } = [];

    public Activation? Activation { get; init; }

    /// <summary>The <see cref="KeepHistoryAttribute.Days"/>, where 0 means for ever; null without a history.</summary>
    public int? HistoryDays { get; init; }

    /// <summary>How this version differs from the one that it upgrades.</summary>
    public ImmutableList<(Change Kind, string Detail)> Changes { get; init; } = [];

    /// <summary>
    /// True if the guide does not promise that the upgrade works. All versions are compiled before the first one runs,
    /// so no version builds on this one. It is only tried on a copy of the state.
    /// </summary>
    public bool MayBeRefused => Changes.Exists(static change => change.Kind >= Change.ChangeAddedDefault);

    public string Namespace => $"Seed{Seed}.V{Number}";

    public IEnumerable<Store> Stores => Members.Select(static member => member.Store).Distinct();

    public IEnumerable<Member> Assignable => Members.Where(static member => member.IsAssignable);

    /// <summary>The members that <see cref="IGeneratedGrain.Write"/> takes.</summary>
    public IEnumerable<Member> Writable => Members.Where(static member => member.Store.Kind != StoreKind.JournalState);

    /// <summary>True if even a call that writes nothing makes a grain exist.</summary>
    public bool HasFieldsOrActivation => Activation is not null || Stores.Contains(Store.Fields);

    /// <summary>True if the upgrade from the other version discards something, so that it needs consent.</summary>
    public bool RemovesDataOf(AppVersion old) =>
        Retired.Count > old.Retired.Count
        || (HistoryDays > 0 && (old.HistoryDays == 0 || old.HistoryDays > HistoryDays));

    public Member? Find(int id) => Members.Find(member => member.Id == id);

    public ImmutableList<Member> MembersOf(Store store) => Members.FindAll(member => member.Store == store);

    public override string ToString() =>
        $"version {Number}: {string.Join("; ", Changes.Select(static change => $"{change.Kind} {change.Detail}"))}";
}

internal static class RandomChoices
{
    /// <summary>Picks one of the items; null if there is none.</summary>
    public static T? Pick<T>(this Random random, IEnumerable<T> items)
        where T : class => items.ToArray() is [_, ..] all ? all[random.Next(all.Length)] : null;

    public static T OneOf<T>(this Random random, params T[] items) => items[random.Next(items.Length)];

    public static bool OneIn(this Random random, int cases) => random.Next(cases) == 0;
}
