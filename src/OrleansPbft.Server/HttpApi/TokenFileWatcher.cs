namespace OrleansPbft.Server;

/// <summary>Applies changes of the file with the operators' tokens, unless a setting overrides that file.</summary>
/// <remarks>Polls, because a mounted secret is updated by swapping a parent symlink, which raises no event.</remarks>
internal sealed class TokenFileWatcher(
    SiloServices silo,
    HttpOptions http,
    HttpAccess access,
    TimeProvider time,
    ILogger<OperatorLog> log
) : PeriodicService(TimeSpan.FromSeconds(1), time)
{
    private (string Text, string? Problem) _applied = (http.Token, null);

    protected override async ValueTask OnTickAsync(CancellationToken stop)
    {
        if (silo.Kind.Folder is not { } folder || folder.FirstTokens != http.Token)
            return;
        var path = folder.PathOf(ConfigFolder.Token);
        var read = Read(path);
        if (read == _applied)
            return;
        _applied = read;
        // A faulty file admits nobody. Keeping the old tokens would undo a withdrawal that has a typo beside it.
        await access.ReplaceAsync(read.Problem is null ? OperatorToken.Parse(read.Text) : []);
        if (read.Problem is null)
            log.TokensChanged(path, [.. access.Operators.Select(static token => token.Name)]);
        else
            log.TokensUnusable(path, read.Problem);
    }

    private (string Text, string? Problem) Read(string path)
    {
        try
        {
            var text = SecretFile.ReadText(path).Trim();
            var options = new HttpOptions
            {
                Token = text,
                ApplicationToken = http.ApplicationToken,
                ClientToken = http.ClientToken,
            };
            return (text, text.Length == 0 ? "It is empty." : options.Problems().FirstOrDefault());
        }
        catch (Exception failure) when (failure is IOException or CryptographicException or UnauthorizedAccessException)
        {
            return ("", failure.Message);
        }
    }
}
