using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>The clients of the load process. Each has its own key and its own connections.</summary>
/// <param name="folder">The first client's folder, with the <see cref="Workload.AuthorityKey"/>.</param>
internal sealed class Clients(PbftClient first, string folder) : IAsyncDisposable
{
    private readonly Dictionary<string, PbftClient> _others = [];

    public PbftClient First => first;

    public string Folder => folder;

    private WebServer? _server;

    public Task NameFirstAsync() => EnrollAsync("client");

    /// <summary>Returns a further client, which is enrolled and connected on its first use.</summary>
    public async Task<PbftClient> GetAsync(string name)
    {
        if (!_others.ContainsKey(name))
            await EnrollAsync(name);
        return await ConnectAsync(name, $"{name}.pem");
    }

    /// <summary>Returns the first client, or its users if the workload has any.</summary>
    public async Task<IPbftClient[]> GetPayersAsync(Workload workload)
    {
        if (!workload.Has(Features.Users) && !workload.Has(Features.Signed))
            return [first];
        if (_server is null)
        {
            _server = new(first, await GetAuthorityAsync());
            await _server.StartAsync();
        }

        return await _server.GetUsersAsync(workload);
    }

    private async Task EnrollAsync(string name)
    {
        using var key = KeyFile.LoadOrCreate(Path.Combine(folder, $"{name}.pem"));
        var authority = await GetAuthorityAsync();
        var whole = $"{name}@{Workload.Domain}";
        await authority.EnrollClientAsync(KeyConsent.Create(key, whole), whole, []);
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
            await _server.DisposeAsync();
        foreach (var client in _others.Values)
            await client.DisposeAsync();
    }

    public Task<PbftClient> GetAuthorityAsync() => ConnectAsync("authority", Workload.AuthorityKey);

    public async Task<PbftClient> ConnectAsync(string name, string keyFile) =>
        _others.GetValueOrDefault(name)
        ?? (_others[name] = await LoadClient.ConnectAsync(folder, Path.Combine(folder, keyFile)));
}
