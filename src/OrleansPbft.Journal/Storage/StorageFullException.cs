namespace OrleansPbft.Journal.Storage;

/// <summary>
/// There is no room for what was to be written. Part of it may have been written. Writing the same to the same place
/// later loses nothing.
/// </summary>
internal sealed class StorageFullException : IOException
{
    public StorageFullException()
        : this("There is no room on the medium.") { }

    public StorageFullException(string message)
        : base(message) { }

    public StorageFullException(string message, Exception innerException)
        : base(message, innerException) { }
}
