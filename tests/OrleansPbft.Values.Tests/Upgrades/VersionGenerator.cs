namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>What a developer does between two versions.</summary>
internal enum Change
{
    AddField,
    AddMember,
    AddStore,
    RenameMember,
    ChangeDefault,
    ChangeActivation,
    ChangeIndex,
    ChangeRetention,
    RetireMember,
    RetireStore,
    MigrateInPlace,
    MigrateMember,
    MigrateStore,

    // The upgrade may refuse the changes from here on.
    ChangeAddedDefault,
    DropMember,
}

/// <summary>Makes the versions of one application from a seed.</summary>
internal sealed class VersionGenerator(int seed)
{
    private const int Upgrades = 6;

    /// <summary>The changes that no stored byte shows are drawn more often.</summary>
    private static readonly Change[] Safe =
    [
        .. Enum.GetValues<Change>().Where(static change => change < Change.ChangeAddedDefault),
        Change.ChangeDefault,
        Change.ChangeActivation,
        Change.ChangeRetention,
        Change.MigrateStore,
    ];

    private readonly Random _random = new(seed);
    private AppVersion _deployed = new(seed, 0);
    private AppVersion _next = new(seed, 1);
    private int _lastId;

    /// <summary>The members that the deployed version has, and that the next one still has.</summary>
    private IEnumerable<Member> Kept => _next.Members.Where(member => _deployed.Find(member.Id) is not null);

    private IEnumerable<(Member From, int To)> Moves =>
        _next.Migrations.SelectMany(static migration => migration.Moves);

    /// <summary>A member stays as long as a migration assigns it.</summary>
    private IEnumerable<Member> Removable => Kept.Where(member => Moves.All(move => move.To != member.Id));

    public IEnumerable<AppVersion> Generate()
    {
        CreateFirst();
        yield return _deployed = _next;
        for (var upgrade = 0; upgrade < Upgrades; upgrade++)
        {
            Begin();
            if (_random.OneIn(4) && TryApply(_random.OneOf(Change.ChangeAddedDefault, Change.DropMember)))
            {
                yield return _next;
                Begin();
            }

            for (var changes = _random.Next(1, 5); _next.Changes.Count < changes; )
                TryApply(_random.OneOf(Safe));
            yield return _deployed = _next;
        }
    }

    /// <summary>Begins the next version, which corrects the broken migrations.</summary>
    private void Begin() =>
        _next = _deployed with
        {
            Number = _next.Number + 1,
            Changes = [],
            Migrations = _deployed.Migrations.ConvertAll(static migration => migration with { IsBroken = false }),
        };

    private void CreateFirst()
    {
        Store[] inherited = _random.OneOf<Store[]>(
            [],
            [new("state", StoreKind.InheritedState)],
            [new("state", StoreKind.JournalState), new("journal", StoreKind.Journal)]
        );
        foreach (var store in inherited)
            Note(Change.AddStore, $"{Add(store)}");
        TryApply(Change.AddStore);
        TryApply(Change.AddStore);
        foreach (var change in new[] { Change.AddField, Change.AddMember, Change.ChangeActivation, Change.ChangeIndex })
        {
            if (_random.OneIn(3))
                TryApply(change);
        }

        if (!_random.OneIn(4))
            TryApply(Change.ChangeRetention);
    }

    /// <returns>False if the version has nothing to which the change applies.</returns>
    private bool TryApply(Change change)
    {
        var detail = change switch
        {
            Change.AddField => $"{Add(Store.Fields)}",
            Change.AddMember => _random.Pick(_next.Stores) is { } store ? $"{Add(store)}" : null,
            Change.AddStore => $"{Add(NewStore(_random.OneOf(StoreKind.State, StoreKind.List, StoreKind.Dictionary)))}",
            Change.RenameMember => Edit(Kept.Where(static member => member.HasId), static member =>
                member with
                {
                    Name = $"{member.Name}x",
                }
            ),
            Change.ChangeDefault => Edit(Kept.Where(static member => member.IsOriginal), WithOtherDefault),
            Change.ChangeAddedDefault => Edit(Kept.Where(static member => !member.IsOriginal), WithOtherDefault),
            Change.ChangeActivation => ChangeActivation(),
            Change.ChangeIndex => ChangeIndex(),
            Change.ChangeRetention => ChangeRetention(),
            Change.RetireMember => PickRemovableMember() is { } member ? Retire(member) : null,
            Change.RetireStore => PickRemovableStore() is { } store ? Retire([.. _next.MembersOf(store)]) : null,
            Change.MigrateInPlace => _random.Pick(Kept.Intersect(_next.Assignable)) is { } member
                ? Migrate([member], target: null)
                : null,
            Change.MigrateMember => PickRemovableMember() is { IsAssignable: true } member
                ? Migrate([member], _random.Pick(_next.Assignable)!.Store)
                : null,
            Change.MigrateStore => PickRemovableStore() is { } store
                ? Migrate([.. _next.MembersOf(store)], NewStore(store.IsCollection ? StoreKind.List : StoreKind.State))
                : null,
            Change.DropMember => PickRemovableMember() is { } member ? Remove(member) : null,
            _ => throw new ArgumentOutOfRangeException(nameof(change)),
        };
        if (detail is not null)
            Note(change, detail);
        return detail is not null;
    }

    private void Note(Change change, string detail) =>
        _next = _next with { Changes = _next.Changes.Add((change, detail)) };

    private Store NewStore(StoreKind kind) => new($"store{++_lastId}", kind);

    private Member Add(Store store)
    {
        var (id, value) = (++_lastId, _random.OneIn(3) ? 0 : _random.Next(1, 100));
        var member = new Member(id, $"m{id}", store, value, HasId: _random.OneIn(2), IsOriginal: _next.Number == 1);
        _next = _next with { Members = _next.Members.Add(member) };
        return member;
    }

    private Member WithOtherDefault(Member member) =>
        member with
        {
            Default = (member.Default + _random.Next(1, 100)) % 100,
        };

    private string? Edit(IEnumerable<Member> candidates, Func<Member, Member> edit)
    {
        if (_random.Pick(candidates) is not { } member)
            return null;
        var edited = edit(member);
        _next = _next with { Members = _next.Members.Replace(member, edited) };
        return $"{edited}";
    }

    private string? ChangeActivation()
    {
        if (_random.Pick(_next.Assignable) is not { } member)
            return null;
        var removes = _next.Activation is not null && _random.OneIn(2);
        _next = _next with { Activation = removes ? null : new(member.Id, _random.Next(500, 600)) };
        return _next.Activation?.ToString() ?? "none";
    }

    /// <summary>Adds an index, gives one another getter, or removes one.</summary>
    private string? ChangeIndex()
    {
        if (_random.Pick(_next.Members.Where(static member => !member.Store.IsCollection)) is not { } member)
            return null;
        var index = new GrainIndex(_random.OneOf("First", "Second"), member.Id, _random.OneOf(1, -1));
        var others = _next.Indexes.RemoveAll(other => other.Name == index.Name);
        var removes = others.Count < _next.Indexes.Count && _random.OneIn(3);
        _next = _next with { Indexes = removes ? others : others.Add(index) };
        return removes ? $"no {index.Name}" : $"{index}";
    }

    private string ChangeRetention()
    {
        _next = _next with
        {
            HistoryDays = _random.OneOf([.. new int?[] { 0, 5, 20, 60 }.Except([_next.HistoryDays])]),
        };
        return $"Days = {_next.HistoryDays}";
    }

    /// <param name="target">Gets a new member for each source, which is retired. Null to convert in place.</param>
    private string Migrate(Member[] sources, Store? target)
    {
        var readsStore = target is not null && !_next.Stores.Contains(target);
        var migration = new Migration(
            _next.Migrations.Count + 1,
            [.. sources.Select(source => (source, target is null ? source.Id : Add(target).Id))],
            IsBroken: _random.OneIn(3)
        )
        {
            ReadsStore = readsStore,
        };
        var targets = migration.Moves.ToDictionary(static move => move.From.Id, static move => move.To);
        _next = _next with
        {
            Migrations = _next.Migrations.Add(migration),
            Indexes = _next.Indexes.ConvertAll(index =>
                index with
                {
                    Member = targets.GetValueOrDefault(index.Member, index.Member),
                }
            ),
        };
        if (target is not null)
            Retire(sources);
        return $"{migration}{(target is null ? "" : $" of {target}")}";
    }

    private Member? PickRemovableMember() =>
        _random.Pick(
            Removable.Where(member => member.Store == Store.Fields || _next.MembersOf(member.Store).Count > 1)
        );

    /// <summary>A state stays as long as a migration reads one of its retired members.</summary>
    private Store? PickRemovableStore() =>
        _random.Pick(
            _next
                .Stores.Except(Moves.Select(static move => move.From.Store))
                .Where(store => store.IsInjected && _next.MembersOf(store).All(Removable.Contains))
        );

    private string Retire(params Member[] members)
    {
        _next = _next with { Retired = _next.Retired.AddRange(members) };
        return string.Join(", ", members.Select(Remove));
    }

    /// <summary>Removes a member, and the code that uses it.</summary>
    private string Remove(Member member)
    {
        _next = _next with
        {
            Members = _next.Members.Remove(member),
            Indexes = _next.Indexes.RemoveAll(index => index.Member == member.Id),
            Activation = _next.Activation?.Member == member.Id ? null : _next.Activation,
        };
        return $"{member}";
    }
}
