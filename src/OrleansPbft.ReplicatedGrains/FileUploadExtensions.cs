namespace OrleansPbft;

/// <summary>Begins the uploads of files (see <c>pbft docs secrets files</c>).</summary>
public static class FileUploadExtensions
{
    /// <summary>Prepares the upload of a file that only some domains can read. Nothing is stored yet.</summary>
    /// <param name="client">The client that will send the file.</param>
    /// <param name="grain">The only grain that can accept the file, through its own interface.</param>
    /// <param name="readers">The domains whose sealing keys open the file. Include your own, to read it again.</param>
    /// <param name="cancellationToken">Cancels the wait for the readers' keys.</param>
    /// <returns>The upload, for one file.</returns>
    /// <exception cref="ArgumentException">An argument is null, or there is no reader.</exception>
    /// <exception cref="PbftSealingException">A reader is unknown, or has no sealing key.</exception>
    public static Task<FileUpload> CreateUploadAsync(
        this IPbftClient client,
        IReplicatedGrain grain,
        IEnumerable<string> readers,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(readers);
        return FileUpload.CreateAsync(client, PathOf(client, grain), readers, cancellationToken);
    }

    /// <summary>Prepares the upload of a file that every member can read, and every client that has its reference.</summary>
    /// <inheritdoc cref="CreateUploadAsync" path="/param[@name='client' or @name='grain']"/>
    /// <returns>The upload, for one file.</returns>
    /// <exception cref="ArgumentNullException">An argument is null.</exception>
    public static FileUpload CreatePublicUpload(this IPbftClient client, IReplicatedGrain grain) =>
        FileUpload.CreatePublic(PathOf(client, grain));

    private static string PathOf(IPbftClient client, IReplicatedGrain grain)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(grain);
        return PrivateAttribute.IsOn(grain.GetType())
            ? throw new NotSupportedException(
                "The cluster stores files, and would learn the private grain's key. Upload with the cluster's client, for a public grain."
            )
            : $"{GrainInterface.PathOf(grain)}";
    }
}
