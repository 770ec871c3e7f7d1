using Orleans.Concurrency;

namespace OrleansPbft.Migrating;

public interface IPerson : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Register(string givenName, string surname);

    Task Visit();

    [ReadOnly]
    Task<string> GetSurname();
}

/// <summary>Registers many people in one call, so that creating the grains takes seconds.</summary>
public interface IRegistrar : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Register(long first, long end);
}

/// <summary>The original class, and three successors: with other code, with an index, and with a migration.</summary>
#if MIGRATED
[Retired(1)]
#endif
[AllowRead(GrainData.Keys | GrainData.State)]
public sealed class Person : ReplicatedGrain, IPerson
{
    [Id(0)]
    private int _visits;

#if MIGRATED
    [Id(2)]
    private string _givenName = "";

    [Id(3)]
    private string _surname = "";

    public string Surname => _surname;

    public async Task Register(string givenName, string surname) => (_givenName, _surname) = (givenName, surname);

    [Migration(1)]
    private void SplitName([FromField(1)] string name)
    {
        var space = name.IndexOf(' ');
        (_givenName, _surname) = (name[..space], name[(space + 1)..]);
    }
#else
    [Id(1)]
    private string _name = "";

#if INDEXED
    [Indexed]
#endif
    public string Surname => _name[(_name.IndexOf(' ') + 1)..];

    public async Task Register(string givenName, string surname) => _name = $"{givenName} {surname}";
#endif

#if RECODED
    public async Task Visit() => _visits = checked(_visits + 1);
#else
    public async Task Visit() => _visits++;
#endif

    public async Task<string> GetSurname() => Surname;
}

public sealed class Registrar : ReplicatedGrain, IRegistrar
{
    /// <summary>Scatters the surnames, so that their order is not that of the keys.</summary>
    public static string SurnameOf(long key) => $"Lovelace-{key * 7919 % 100_003}";

    public async Task Register(long first, long end)
    {
        for (var key = first; key < end; key++)
            await GrainFactory.GetGrain<IPerson>(key).Register("Ada", SurnameOf(key));
    }
}
