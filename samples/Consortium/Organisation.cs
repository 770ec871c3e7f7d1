using System.Text.Json.Nodes;
using OrleansPbft;

namespace Consortium;

/// <summary>
/// An organisation's two clients: the role authority, which names its people's keys, and the web server, which relays
/// their calls. In real life, the authority's key is never on the web server.
/// </summary>
internal sealed class Organisation(string domain, PbftClient authority, PbftClient server, KeyPair serverKey)
    : IAsyncDisposable
{
    private readonly SemaphoreSlim _enrolling = new(1);
    private readonly Dictionary<Person, ClientId> _keys = [];

    public string Domain => domain;

    public PbftClient Server => server;

    public static async Task<Organisation> ConnectAsync(string domain, KeyPair authorityKey, IClusterClient orleans)
    {
        var serverKey = KeyPair.Create();
        var authority = await PbftClient.ConnectAsync(new PbftClientOptions { Key = authorityKey }.UseOrleans(orleans));
        var server = await PbftClient.ConnectAsync(new PbftClientOptions { Key = serverKey }.UseOrleans(orleans));
        // A relay needs only a name. With a grant for users, it could make calls that nobody has signed.
        await authority.EnrollClientAsync(KeyConsent.Create(serverKey, $"web@{domain}"), $"web@{domain}", []);
        return new(domain, authority, server, serverKey);
    }

    /// <summary>Lets the dashboard's forms call for users who have no key.</summary>
    public async Task EnrollDashboardAsync(string address, string? token, string[] rolesOfUsers)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Authorization = new("Bearer", token);
        var caller = await http.GetFromJsonAsync<JsonNode>($"{address}/v1/grains/caller");
        var consent = KeyConsent.Parse((string)caller!["consents"]![domain]!);
        await authority.EnrollClientAsync(consent, $"silo@{domain}", []);
        await authority.AllowUsersAsync(consent.Client, new(domain, rolesOfUsers));
    }

    /// <summary>Believes whoever asks. A real organisation first checks who that is.</summary>
    public async Task<IResult> HandleEnrollmentAsync(Enrollment enrollment)
    {
        if (
            Array.Find(Person.All, person => person.Name == enrollment.Name && person.Domain == domain) is not { } found
        )
            return Results.NotFound($"The {domain} has no such person.");
        try
        {
            await EnrollAsync(found, KeyConsent.Parse(enrollment.Consent));
            return Results.NoContent();
        }
        catch (Exception refusal) when (refusal is FormatException or ArgumentException or PbftOperationException)
        {
            return Results.BadRequest(refusal.Message);
        }
    }

    /// <summary>Gives a person's name and roles to a key, and revokes that person's earlier key.</summary>
    public async Task EnrollAsync(Person person, KeyConsent consent)
    {
        // The replicas would refuse such a consent only after the earlier key has been revoked.
        if (consent.Name != person.Name)
            throw new ArgumentException($"The key has not consented to the name {person.Name}.", nameof(consent));
        await _enrolling.WaitAsync();
        try
        {
            if (_keys.TryGetValue(person, out var earlier) && earlier != consent.Client)
                await authority.RemoveRolesAsync(earlier);
            await authority.EnrollSigningUserAsync(consent, person.Name, person.Roles);
            _keys[person] = consent.Client;
        }
        finally
        {
            _enrolling.Release();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await server.DisposeAsync();
        await authority.DisposeAsync();
        serverKey.Dispose();
        _enrolling.Dispose();
    }
}

internal sealed record Enrollment(string Name, string Consent);
